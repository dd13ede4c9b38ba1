/** Leases, locks, counters, sums and things that only one may have: good histories pass, broken ones are named. */
import { test } from "tap";
import { checkHistory } from "../../checker/check.ts";
import type { History } from "../../checker/history.ts";
import { checkRunOnce, checkSubnets, type Span } from "../../checker/intervals.ts";
import type { Call, Reply } from "../../checker/operation.ts";
import { tell } from "../../checker/violation.ts";
import { deleteEvent, found, get, HistoryBuilder, pair, put, putEvent, written } from "./builder.ts";

const grant: Call = { type: "lease-grant", ttl: 5 };
const renew: Call = { type: "lease-renew", lease: "77" };
const revoke: Call = { type: "lease-revoke", lease: "77" };
const lives: Reply = { type: "lease", lease: "77", ttl: 5 };
const isGone: Reply = { type: "lease", lease: "77", ttl: 0 };
const leased = (key: string, mod: number) => pair(key, "1", mod, { lease: "77" });

/** Lease 77 with keys a@2 and b@3, granted at 0; a watcher hears of them and, at `goneAt`, of their end. */
function world(goneAt: number | null, goneKeys = ["a", "b"]): HistoryBuilder {
  const builder = new HistoryBuilder({ laws: [] })
    .ok("c1", [0, 1], grant, 1, lives)
    .ok("c1", [2, 3], put("a", "1", "77"), 2, written)
    .ok("c1", [4, 5], put("b", "1", "77"), 3, written);
  const gone = goneKeys.map((key) => deleteEvent(key, 4));
  return builder.watch([
    [6, { type: "open", start: 1 }],
    [7, { type: "created", revision: 3 }],
    [8, { type: "events", revision: 3, events: [putEvent(leased("a", 2)), putEvent(leased("b", 3))] }],
    ...(goneAt === null ? [] : [[goneAt, { type: "events", revision: 4, events: gone }] as never]),
  ]);
}

const good: Record<string, History> = {
  "gone after its time": world(5001).done(),
  "renewed, and gone after its time": world(8001).ok("c1", [3000, 3100], renew, 3, lives).done(),
  "given back": world(100).ok("c1", [90, 110], revoke, 4, { type: "done" }).done(),
  "told gone after it was gone": world(5001).ok("c1", [5100, 5200], renew, 4, isGone).done(),
  "a renewal of unknown end helps nobody": world(5001).unknown("c1", [4000, 4100], renew).done(),
};

const broken: Record<string, History> = {
  "gone early": world(4900).done(),
  "gone early after a renewal": world(7000).ok("c1", [3000, 3100], renew, 3, lives).done(),
  "told gone early": world(null).ok("c1", [3000, 3100], renew, 3, isGone).done(),
  "renewed though a watcher knew that it is gone": world(5001).ok("c1", [5100, 5200], renew, 4, lives).done(),
  "renewed though its client had been told that it is gone": world(null)
    .ok("c1", [5100, 5200], renew, 3, isGone)
    .ok("c1", [5300, 5400], renew, 3, lives)
    .done(),
  "only half of its keys went": world(5001, ["a"]).done(),
  "never gone": new HistoryBuilder({ healedMs: 1000 })
    .ok("c1", [0, 1], grant, 1, lives)
    .ok("c1", [2, 3], put("a", "1", "77"), 2, written)
    .ok("c1", [12_000, 12_001], get("a"), 2, found(leased("a", 2)))
    .done(),
  "used after its end": world(5001)
    .ok("c1", [6000, 6001], put("c", "1", "77"), 5, written)
    .done(),
  "one id granted twice": new HistoryBuilder()
    .ok("c1", [0, 1], grant, 1, lives)
    .ok("c2", [2, 3], grant, 1, lives)
    .done(),
};

const takes = (value: string): Call => ({
  type: "txn",
  compare: [{ key: "lock", target: "create", result: "=", to: 0 }],
  success: [{ type: "put", key: "lock", value, lease: "77" }],
  failure: [],
});
const taken: Reply = { type: "txn", succeeded: true, replies: [{ type: "put" }] };
const counts = (fence: number, value: string): Call => ({
  type: "txn",
  compare: [{ key: "lock", target: "create", result: "=", to: fence }],
  success: [{ type: "put", key: "n", value }],
  failure: [],
});
const locked = (): HistoryBuilder =>
  new HistoryBuilder({ laws: [{ type: "lock", key: "lock", guarded: "n" }] }).ok(
    "c1",
    [1, 2],
    takes("c1"),
    2,
    taken,
  );

test("leases that keep their promise", (t) => {
  for (const [name, history] of Object.entries(good))
    t.same(checkHistory(history).violations.map(tell), [], name);
  t.end();
});

test("leases that do not", (t) => {
  for (const [name, history] of Object.entries(broken)) {
    const rules = checkHistory(history).violations.map(({ rule }) => rule);
    t.ok(rules.includes("lease"), `${name}: ${rules.join()}`);
  }
  t.end();
});

test("a lock has one holder, who alone counts", (t) => {
  const rules = (history: History) => checkHistory(history).violations.map(({ rule }) => rule);
  t.same(rules(locked().ok("c1", [3, 4], counts(2, "1 2 x"), 3, taken).done()), []);
  const two = locked().ok("c2", [3, 4], takes("c2"), 3, taken).done();
  t.ok(rules(two).includes("lock"), "two holders");
  const late = locked()
    .ok("c1", [3, 4], { type: "delete", key: "lock", end: "" }, 3, { type: "delete", deleted: 1 })
    .ok("c2", [5, 6], takes("c2"), 4, taken)
    .ok("c1", [7, 8], counts(2, "1 2 x"), 5, taken)
    .done();
  t.ok(rules(late).includes("lock"), "a write of one who is not the holder any more");
  const lost = locked()
    .ok("c1", [3, 4], counts(2, "1 2 x"), 3, taken)
    .ok("c1", [5, 6], counts(2, "1 2 y"), 4, taken)
    .done();
  t.ok(rules(lost).includes("counter"), "an increment that was lost");
  t.end();
});

test("a sum stays", (t) => {
  const laws = [{ type: "sum", prefix: "s/" } as const];
  const move = (left: string, right: string): Call => ({
    type: "txn",
    compare: [],
    success: [
      { type: "put", key: "s/a", value: left },
      { type: "put", key: "s/b", value: right },
    ],
    failure: [],
  });
  const moved: Reply = { type: "txn", succeeded: true, replies: [{ type: "put" }, { type: "put" }] };
  const begin = () => new HistoryBuilder({ laws }).ok("c1", [1, 2], move("5 a", "5 b"), 2, moved);
  const rules = (history: History) => checkHistory(history).violations.map(({ rule }) => rule);
  t.same(rules(begin().ok("c1", [3, 4], move("4 c", "6 d"), 3, moved).done()), []);
  t.same(rules(begin().ok("c1", [3, 4], move("4 c", "7 d"), 3, moved).done()), ["sum"]);
  t.end();
});

test("only one at a time", (t) => {
  const span = (holder: string, fromMs: number, untilMs: number | null, thing = "u"): Span => ({
    thing,
    holder,
    fromMs,
    untilMs,
  });
  const cases: Array<[name: string, spans: Span[], violations: number]> = [
    ["one after the other", [span("m1", 0, 10), span("m2", 10, null)], 0],
    ["the same again", [span("m1", 0, 10), span("m1", 5, null)], 0],
    ["two things", [span("m1", 0, null), span("m2", 0, null, "v")], 0],
    ["both at once", [span("m1", 0, 10), span("m2", 9, null)], 1],
    ["the first never ended", [span("m1", 0, null), span("m2", 9, 10)], 1],
    ["one inside the other", [span("m2", 2, 3), span("m1", 0, 10)], 1],
    ["hidden behind a shorter one", [span("m1", 0, 10), span("m1", 1, 2), span("m2", 5, 6)], 1],
  ];
  for (const [name, spans, violations] of cases) {
    t.equal(checkRunOnce(spans).length, violations, name);
    t.equal(checkSubnets(spans).length, violations, name);
  }
  t.end();
});
