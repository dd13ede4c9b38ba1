/**
 * The search against the plainest judge there is: try all orders. And histories of a store that is linearizable by construction: they are
 * accepted, and one answer changed makes them be refused.
 */
import fc from "fast-check";
import { test } from "tap";
import { checkHistory } from "../../checker/check.ts";
import { defaultFacts, type History } from "../../checker/history.ts";
import { difference, MapKeyspace, perform } from "../../checker/model.ts";
import type { KeyCall, KeyReply, Operation, Pair, RangeReply } from "../../checker/operation.ts";
import { type Candidate, search } from "../../checker/search.ts";
import { tell } from "../../checker/violation.ts";
import type { WatchEvent, WatchLog, WatchNote } from "../../checker/watch-log.ts";
import { type SeededRandom, seededRandom } from "../../support/random.ts";

const runs = Number(process.env.ARGOSY_CHECKER_RUNS ?? 250);

/** Whether any order of all known, and of any of the unknown, explains the answers. */
function someOrder(candidates: readonly Candidate[], done: readonly Candidate[] = []): boolean {
  const left = candidates.filter((each) => !done.includes(each));
  if (left.every(({ told }) => told === undefined) && isExplained(done)) return true;
  const earliest = Math.min(...left.filter(({ told }) => told !== undefined).map(({ finish }) => finish));
  return left.some(
    (each) => each.begin < earliest && isExplained([...done, each]) && someOrder(candidates, [...done, each]),
  );
}

function isExplained(order: readonly Candidate[]): boolean {
  const space = new MapKeyspace();
  return order.every(({ call, told, revision }) => {
    const { reply } = perform(space, call as KeyCall, revision);
    return told === undefined || difference(reply, told) === null;
  });
}

/** Operations with answers drawn from few possibilities, so that about half of the histories can be explained. */
function randomCandidates(random: SeededRandom): Candidate[] {
  const count = 2 + random.below(5);
  const moments = Array.from({ length: 2 * count }, (_, at) => at);
  for (let at = moments.length - 1; at > 0; at--) {
    const other = random.below(at + 1);
    [moments[at], moments[other]] = [moments[other]!, moments[at]!];
  }
  const puts: string[] = [];
  const pairOrNothing = (): Pair[] => {
    if (puts.length === 0 || random.chance(0.3)) return [];
    return [
      { key: "a", value: random.pick(puts), create: 0, mod: 0, version: 1 + random.below(2), lease: "" },
    ];
  };
  return Array.from({ length: count }, (_, at): Candidate => {
    const [begin, finish] = [moments[2 * at]!, moments[2 * at + 1]!].sort((left, right) => left - right) as [
      number,
      number,
    ];
    const isUnknown = random.chance(0.2);
    const dice = random.below(10);
    let call: KeyCall;
    let told: KeyReply;
    if (dice < 4) {
      call = { type: "put", key: "a", value: String(at) };
      told = { type: "put", previous: random.chance(0.3) ? (pairOrNothing()[0] ?? null) : undefined };
      puts.push(String(at));
    } else if (dice < 6) {
      call = { type: "delete", key: "a", end: "" };
      told = { type: "delete", deleted: random.below(2) };
    } else if (dice < 7) {
      const to = puts.length === 0 ? "none" : random.pick(puts);
      const success = [{ type: "put", key: "a", value: String(at) } as const];
      call = { type: "txn", compare: [{ key: "a", target: "value", result: "=", to }], success, failure: [] };
      const succeeded = random.chance(0.5);
      told = { type: "txn", succeeded, replies: succeeded ? [{ type: "put" }] : [] };
      puts.push(String(at));
    } else {
      call = { type: "range", key: "a", end: "" };
      told = { type: "range", pairs: pairOrNothing() };
      return { operation: null, call, told, begin, finish, revision: 0 };
    }
    return isUnknown
      ? { operation: null, call, told: undefined, begin, finish: Number.POSITIVE_INFINITY, revision: 0 }
      : { operation: null, call, told, begin, finish, revision: 0 };
  });
}

test("the search finds an order exactly if there is one", (t) => {
  let explained = 0;
  fc.assert(
    fc.property(fc.nat(), (seed) => {
      const candidates = randomCandidates(seededRandom(seed));
      const isExplained = someOrder(candidates);
      if (isExplained) explained++;
      const { outcome } = search(candidates, 100_000);
      return outcome === (isExplained ? "linearizable" : "violation");
    }),
    { numRuns: 10 * runs },
  );
  t.ok(explained > runs && explained < 9 * runs, `${explained} of ${10 * runs} had one`);
  t.end();
});

/** A run of a store that is linearizable by construction, with some ends unknown, of which some happened. */
function linearizableHistory(random: SeededRandom, count: number, isWatched = false): History {
  const space = new MapKeyspace();
  const operations: Operation[] = [];
  const notes: WatchNote[] = [];
  /** Revisions that clients have been told of. */
  const told = new Map<string, number>();
  const busyUntil = new Map<string, number>();
  let [revision, order] = [1, 0];
  const points = Array.from({ length: count }, () => (order += 3 + random.below(3)));
  for (const [id, point] of points.entries()) {
    const client = `c${random.below(4)}`;
    const begin = Math.max((busyUntil.get(client) ?? -1) + 0.01, point - random.fraction() * 12);
    const finish = point + 1 + random.fraction() * 12;
    if (begin >= point) continue;
    busyUntil.set(client, finish);
    const call = randomCall(random, told, id);
    const span = {
      id,
      client,
      call,
      begin: { order: begin, ms: begin },
      finish: { order: finish, ms: finish },
    };
    const isUnknown = call.type !== "range" && random.chance(0.1);
    if (isUnknown && random.chance(0.5)) {
      operations.push({ ...span, end: { result: "unknown", code: "timeout" } });
      continue;
    }
    const before = new Map(space.pairs);
    const { reply } = perform(space, call, revision + 1);
    const events = ["a", "b", "c"].flatMap((key): WatchEvent[] => {
      const [was, is] = [before.get(key), space.get(key)];
      if (was === is) return [];
      const gone = { key, value: "", create: 0, mod: revision + 1, version: 0, lease: "" };
      return [{ type: is ? "put" : "delete", pair: is ?? gone, previous: was ?? null }];
    });
    if (events.length > 0) revision++;
    const at = { order: finish + 0.001, ms: finish };
    if (events.length > 0) notes.push({ type: "events", revision, events, at });
    if (!isUnknown) for (const [key, { mod }] of space.pairs) told.set(key, mod);
    operations.push({
      ...span,
      end: isUnknown ? { result: "unknown", code: "timeout" } : { result: "ok", revision, reply },
    });
  }
  return {
    facts: { ...defaultFacts, prefix: "" },
    operations,
    watches: isWatched ? [watchOfAll(notes)] : [],
  };
}

function watchOfAll(notes: readonly WatchNote[]): WatchLog {
  const opening: WatchNote[] = [
    { type: "open", start: 1, at: { order: 0, ms: 0 } },
    { type: "created", revision: 1, at: { order: 0.5, ms: 0 } },
  ];
  const end = 1 + Math.max(...notes.map(({ at }) => at.order));
  // Late enough that nothing hears of a write before it began.
  const late = notes.map((note, index) => ({ ...note, at: { order: end + index, ms: end } }));
  return { client: "all", key: "\0", end: "\0", notes: [...opening, ...late] };
}

function randomCall(random: SeededRandom, told: ReadonlyMap<string, number>, id: number): KeyCall {
  const key = random.pick(["a", "b", "c"]);
  const value = String(id);
  switch (random.below(7)) {
    case 0:
      return { type: "delete", key, end: "" };
    case 1:
    case 2:
      return { type: "put", key, value, previous: random.chance(0.5) };
    case 3: {
      const to = random.chance(0.7) ? (told.get(key) ?? 0) : 0;
      const success = [{ type: "put", key, value } as const];
      const failure = [{ type: "range", key: "a", end: "z" } as const];
      return { type: "txn", compare: [{ key, target: "mod", result: "=", to }], success, failure };
    }
    case 4:
      return { type: "range", key: "a", end: "z" };
    default:
      return { type: "range", key, end: "" };
  }
}

test("a linearizable store is accepted", (t) => {
  fc.assert(
    fc.property(fc.nat(), (seed) => {
      const { violations, counts } = checkHistory(
        linearizableHistory(seededRandom(seed), 60, seed % 2 === 0),
      );
      if (violations.length > 0) throw new Error(violations.map(tell).join("\n"));
      return counts.undecided === 0;
    }),
    // In these a txn of unknown end compares a key whose last change nobody was told of.
    { numRuns: runs, examples: [[123027293], [1750645607]] },
  );
  t.pass(`${runs} histories`);
  t.end();
});

/** Changes one answered read: another pair, an older one, or none. */
function lie(history: History, random: SeededRandom): History | null {
  const reads = history.operations.filter(({ end }) => end.result === "ok" && end.reply.type === "range");
  const read = random.pick(reads);
  if (read?.end.result !== "ok" || read.end.reply.type !== "range") return null;
  const { pairs } = read.end.reply;
  const reply = lyingReply(pairs, random);
  if (reply === null) return null;
  const changed: Operation = { ...read, end: { ...read.end, reply } };
  return { ...history, operations: history.operations.map((each) => (each === read ? changed : each)) };
}

function lyingReply(pairs: readonly Pair[], random: SeededRandom): RangeReply | null {
  if (pairs.length === 0) return null;
  const victim = random.pick(pairs);
  const others = pairs.filter((pair) => pair !== victim);
  const replaced = (pair: Pair): RangeReply => ({
    type: "range",
    pairs: pairs.map((each) => (each === victim ? pair : each)),
  });
  switch (random.below(4)) {
    case 0:
      return { type: "range", pairs: others };
    case 1:
      return replaced({ ...victim, value: "never written" });
    case 2:
      return replaced({ ...victim, version: victim.version + 1 });
    default:
      return replaced({ ...victim, mod: victim.mod - 1 });
  }
}

test("one lie is found", (t) => {
  let lies = 0;
  let possible = 0;
  for (let seed = 0; seed < runs; seed++) {
    const random = seededRandom(seed);
    const history = lie(linearizableHistory(random, 60), random);
    if (history === null) continue;
    lies++;
    // Only that a key is missing can be the truth: when a delete of unknown end may have taken it.
    const { violations } = checkHistory(history);
    const mayBeTrue = history.operations.some(
      ({ end, call }) => end.result === "unknown" && call.type === "delete",
    );
    if (violations.length > 0) continue;
    possible++;
    t.ok(mayBeTrue, `seed ${seed}`);
  }
  t.ok(lies > runs / 2 && possible < lies / 10, `${lies} lies, ${possible} of which might be true`);
  t.end();
});

test("a long history is judged in seconds", (t) => {
  const history = linearizableHistory(seededRandom(7), 30_000, true);
  const { violations, counts } = checkHistory(history);
  t.same(violations.map(tell), []);
  t.equal(counts.undecided, 0);
  t.end();
});
