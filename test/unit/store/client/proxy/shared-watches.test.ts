/** Many clients' watches over few of the store's: each is shown what it would have been shown alone. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "tap";
import { SharedWatches } from "../../../../../src/store/client/proxy/shared-watches.ts";
import type { Event, WatchResponse, WatchStream } from "../../../../../src/store/state/kv.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";
import { type SeededRandom, seededRandom } from "../../../../support/random.ts";
import { until } from "../../../../support/until.ts";

const bytes = (text: string): Buffer => Buffer.from(text);
const ranges = [["a"], ["b"], ["a", "c"], ["a", "z"]] as const;

interface Watched {
  readonly range: readonly [string, string?];
  readonly start: number;
  /** As events are told: `7 a`. */
  readonly shown: string[];
  /** Revision of its creation. */
  created: number;
  canceled: boolean;
}

/** A client that now and then takes no more. */
class Client {
  readonly stream: WatchStream;
  readonly watched = new Map<number, Watched>();
  readonly #random: SeededRandom;
  paused = false;
  problem = "";

  constructor(watches: SharedWatches, random: SeededRandom) {
    this.#random = random;
    this.stream = watches.open({
      deliver: (response) => this.#deliver(response),
      closed: () => {},
    });
  }

  create(id: number, range: Watched["range"], start: number): void {
    this.watched.set(id, { range, start, shown: [], created: 0, canceled: false });
    const [key, end] = range;
    const range_end = end === undefined ? {} : { range_end: bytes(end) };
    this.stream.create({ key: bytes(key), ...range_end, start_revision: start, watch_id: id });
  }

  resume(): void {
    this.paused = false;
    this.stream.resume();
  }

  #deliver(response: WatchResponse): boolean {
    const watched = this.watched.get(response.watch_id)!;
    if (this.paused) this.problem = "it was shown something while it took nothing";
    if (watched.canceled) this.problem = "it was shown something after its end";
    if (response.created) watched.created = response.header!.revision;
    watched.canceled ||= response.canceled;
    watched.shown.push(...response.events.map(told));
    this.paused = this.#random.chance(0.2);
    return !this.paused;
  }
}

const told = ({ kv }: Event): string => `${kv!.mod_revision} ${Buffer.from(kv!.key)}`;

async function run(seed: number): Promise<string[]> {
  const random = seededRandom(seed);
  const kv = new MemoryKv();
  const history: { revision: number; key: string }[] = [];
  const watches = new SharedWatches({ openStore: (sink) => kv.openWatch(sink), unused: () => {} });
  const clients = Array.from({ length: 4 }, () => new Client(watches, random));
  const put = async (key: string): Promise<void> => {
    const { header } = await kv.put({ key: bytes(key) });
    history.push({ revision: header!.revision, key });
  };
  for (let step = 1; step <= 80; step++) {
    const client = random.pick(clients);
    const choice = random.below(10);
    if (choice < 4) await put(random.pick(["a", "b", "c"]));
    else if (choice < 6) client.create(step, random.pick(ranges), random.pick([0, 0, random.below(10)]));
    else if (choice < 7 && client.watched.size > 0)
      client.stream.cancel(random.pick([...client.watched.keys()]));
    else if (choice < 8) client.resume();
    else await nextTurn();
  }
  // Until nobody waits any more; an event of each key brings all to the same place.
  for (const key of ["a", "b", "c"]) await put(key);
  for (let turn = 0; turn < 100; turn++) {
    for (const client of clients) if (client.paused) client.resume();
    await nextTurn();
  }
  const problems = clients.flatMap(({ problem }) => problem || []);
  const live = new Set<string>();
  for (const { range, start, created, canceled, shown } of clients.flatMap((each) => [
    ...each.watched.values(),
  ])) {
    const [key, end] = range;
    const expected = history
      .filter((change) => (end === undefined ? change.key === key : change.key >= key && change.key < end))
      .filter(({ revision }) => revision >= (start || created + 1))
      .map((change) => `${change.revision} ${change.key}`);
    if (!canceled) live.add(range.join());
    const due = canceled ? expected.slice(0, shown.length) : expected;
    if (shown.join() !== due.join()) problems.push(`${range} from ${start}: ${shown} instead of ${due}`);
  }
  if (watches.storeWatchers !== live.size)
    problems.push(`${watches.storeWatchers} watchers in the store for ${live.size} ranges`);
  return problems;
}

test("each client sees its events once, in order, and equal watchers become one", async (t) => {
  for (let seed = 1; seed <= 80; seed++) {
    const problems = await run(seed);
    if (problems.length > 0) return t.fail(`seed ${seed}: ${problems.join("; ")}`);
  }
  t.pass("80 runs");
});

test("creations are answered in order, a second watcher of one id is refused", async (t) => {
  const kv = new MemoryKv();
  let unused = 0;
  const watches = new SharedWatches({ openStore: (sink) => kv.openWatch(sink), unused: () => unused++ });
  const got: WatchResponse[] = [];
  const stream = watches.open({ deliver: (response) => got.push(response) > 0, closed: () => {} });
  stream.create({ key: bytes("a"), watch_id: 5 });
  stream.create({ key: bytes("b"), watch_id: 5 });
  stream.create({ key: bytes("c") });
  t.equal(got.length, 0, "nothing is told from within a call");
  await until(() => got.length >= 3);
  t.match(got, [
    { created: true, canceled: false, watch_id: 5 },
    { created: true, canceled: true, watch_id: -1, cancel_reason: /duplicate watch ID/ },
    { created: true, canceled: false, watch_id: 0 },
  ]);
  stream.requestProgress();
  await until(() => got.length >= 4);
  t.match(got[3], { watch_id: -1, events: [] });
  stream.close();
  t.equal(unused, 1);
});

test("nothing is kept for a client that takes no more, and it misses nothing", async (t) => {
  const kv = new MemoryKv();
  const watches = new SharedWatches({ openStore: (sink) => kv.openWatch(sink), unused: () => {} });
  const shown: string[] = [];
  let takes = true;
  const deliver = ({ created, events }: WatchResponse): boolean => {
    shown.push(...(created ? ["created"] : events.map(told)));
    return takes;
  };
  const stream = watches.open({ deliver, closed: () => {} });
  stream.create({ key: bytes("a") });
  await until(() => shown.length > 0);
  takes = false;
  for (let i = 0; i < 5; i++) {
    await kv.put({ key: bytes("a") });
    await nextTurn();
  }
  t.strictSame(shown, ["created", "2 a"]);
  t.equal(watches.storeWatchers, 0);
  takes = true;
  stream.resume();
  await until(() => shown.length >= 6);
  t.strictSame(shown, ["created", "2 a", "3 a", "4 a", "5 a", "6 a"]);
});
