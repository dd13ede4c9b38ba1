/**
 * A store for the workload's own tests: the real state machine (test/support/memory-kv.ts) behind a connection that delays, loses
 * and forgets, as faults do, and that can be made to lie in one way, as a broken store would.
 */
import { Instant } from "../../../src/base/ids.ts";
import { type KvClient, KvError, type WatchSink, type WatchStream } from "../../../src/store/state/kv.ts";
import type { MemoryKv } from "../../support/memory-kv.ts";
import type { SeededRandom } from "../../support/random.ts";
import type { VirtualClock } from "../../support/virtual-clock.ts";

/** One way to break a promise now and then. */
export type Lie =
  | "acknowledges what it does not do"
  | "does twice what it answers once"
  | "refuses what it does"
  | "reads the past"
  | "reads half"
  | "forgets an event"
  | "tells an event twice"
  | "splits a revision"
  | "promises progress too early"
  | "lets a lease end early"
  | "renews what is gone"
  | "gives a lock to two";

export const lies: readonly Lie[] = [
  "acknowledges what it does not do",
  "does twice what it answers once",
  "refuses what it does",
  "reads the past",
  "reads half",
  "forgets an event",
  "tells an event twice",
  "splits a revision",
  "promises progress too early",
  "lets a lease end early",
  "renews what is gone",
  "gives a lock to two",
];

export interface FlakyOptions {
  /** Chance that an answer is lost: half of the time before the deed, half after it. */
  readonly lossChance: number;
  readonly lie: Lie | null;
  /** Of an occasion to lie. Default 0.02. */
  readonly lieChance?: number;
}

type Call = (request: object, options?: object) => Promise<{ header?: { revision: number } | undefined }>;

export function flakyKv(
  options: FlakyOptions,
  modules: { kv: MemoryKv; clock: VirtualClock; random: SeededRandom },
): KvClient {
  const { kv, clock, random } = modules;
  const isLying = (lie: Lie): boolean => options.lie === lie && random.chance(options.lieChance ?? 0.02);
  const wait = (ms: number): Promise<void> =>
    new Promise((resolve) => void clock.at(Instant(clock.now() + ms), resolve));

  async function deliver(method: keyof KvClient, request: object, call: Call): Promise<unknown> {
    await wait(random.between(0, 30));
    const isLost = random.chance(options.lossChance);
    if (isLost && random.chance(0.5)) return lost();
    const answer = await deed(method, request, call);
    await wait(random.between(0, 30));
    return isLost ? lost() : answer;
  }

  /** A timeout, a broken connection, or silence for ever. */
  function lost(): Promise<never> {
    if (random.chance(0.3)) return new Promise(() => {});
    return Promise.reject(new KvError(random.pick(["kv.timeout", "kv.unavailable", "kv.stopped"])));
  }

  async function deed(method: keyof KvClient, request: object, call: Call): Promise<unknown> {
    if (method === "put") {
      if (isLying("acknowledges what it does not do"))
        return { header: { revision: kv.store.revision + 1 }, prev_kv: undefined };
      if (isLying("does twice what it answers once")) await call(request);
      if (isLying("refuses what it does")) {
        await call(request);
        throw new KvError("kv.too-many-requests");
      }
    }
    if (method === "range") {
      const { revision } = kv.store;
      if (isLying("reads the past")) return call({ ...request, revision: Math.max(1, revision - 5) });
      const answer = (await call(request)) as { kvs: unknown[] };
      if (answer.kvs.length > 1 && isLying("reads half")) answer.kvs.pop();
      return answer;
    }
    if (method === "txn" && isLying("gives a lock to two")) {
      const { compare } = request as { compare: object[] };
      return call({ ...request, compare: compare.filter((each) => !("create_revision" in each)) });
    }
    if (method === "leaseKeepAlive" && isLying("lets a lease end early")) {
      const answer = await call(request);
      await kv.leaseRevoke(request);
      return answer;
    }
    if (method === "leaseKeepAlive" && options.lie === "renews what is gone")
      return { ...(await call(request)), TTL: 5 };
    return call(request);
  }

  function openWatch(sink: WatchSink): WatchStream {
    const { stream } = { stream: kv.openWatch({ ...sink, deliver: (response) => hear(response) }) };
    const hear: WatchSink["deliver"] = (response) => {
      const { events } = response;
      if (events.length > 0 && isLying("forgets an event")) events.shift();
      if (events.length > 0 && isLying("tells an event twice")) events.push(events[0]!);
      if (events.length > 1 && isLying("splits a revision")) {
        sink.deliver({ ...response, events: events.slice(0, 1) });
        events.shift();
      }
      if (events.length > 0 && isLying("promises progress too early"))
        sink.deliver({ ...response, events: [] });
      return response.events.length === 0 &&
        !response.created &&
        !response.canceled &&
        response.watch_id !== -1
        ? true
        : sink.deliver(response);
    };
    return stream;
  }

  return new Proxy(kv as KvClient, {
    get(target, name: keyof KvClient) {
      if (name === "openWatch") return openWatch;
      const call = (target[name] as unknown as Call).bind(target);
      return (request: object) => deliver(name, request, call);
    },
  });
}
