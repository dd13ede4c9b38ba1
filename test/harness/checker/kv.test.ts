/** Histories of keys, good and broken: what is right passes, and each way to be wrong is found by the judge that names it. */
import { type Test, test } from "tap";
import { checkHistory } from "../../checker/check.ts";
import type { History } from "../../checker/history.ts";
import type { TxnCall } from "../../checker/operation.ts";
import { tell } from "../../checker/violation.ts";
import { found, get, HistoryBuilder, pair, put, putEvent, remove, written } from "./builder.ts";

const start = (): HistoryBuilder => new HistoryBuilder();

const both: TxnCall = {
  type: "txn",
  compare: [],
  success: [
    { type: "put", key: "a", value: "1" },
    { type: "put", key: "b", value: "1" },
  ],
  failure: [],
};
const bothWritten = { type: "txn" as const, succeeded: true, replies: [written, written] as never };

const good: Record<string, History> = {
  "a read sees the write before it": start()
    .ok("c1", [1, 2], put("a", "1"), 2, written)
    .ok("c2", [3, 4], get("a"), 2, found(pair("a", "1", 2)))
    .done(),
  "two reads during a write see it or not": start()
    .ok("c2", [2, 3], get("a"), 1, found())
    .ok("c3", [4, 5], get("a"), 2, found(pair("a", "1", 2)))
    .ok("c1", [1, 9], put("a", "1"), 2, written)
    .done(),
  "a write of unknown end that happened": start()
    .unknown("c1", [1, 2], put("a", "1"))
    .ok("c2", [3, 4], get("a"), 1, found())
    .ok("c2", [5, 6], get("a"), 2, found(pair("a", "1", 2)))
    .done(),
  "a write of unknown end that did not": start()
    .unknown("c1", [1, 2], put("a", "1"))
    .ok("c2", [3, 4], put("a", "2"), 2, written)
    .ok("c2", [5, 6], get("a"), 2, found(pair("a", "2", 2)))
    .done(),
  "a delete of unknown end that happened": start()
    .ok("c1", [1, 2], put("a", "1"), 2, written)
    .unknown("c1", [3, 4], remove("a"))
    .ok("c2", [5, 6], get("a"), 2, found(pair("a", "1", 2)))
    .ok("c2", [7, 8], get("a"), 3, found())
    .done(),
  "a txn and its revision": start()
    .ok("c1", [1, 2], both, 2, bothWritten)
    .ok("c2", [3, 4], get("a", "c"), 2, found(pair("a", "1", 2), pair("b", "1", 2)))
    .done(),
  "a stale read of a whole revision": start()
    .ok("c1", [1, 2], put("a", "1"), 2, written)
    .ok("c1", [3, 4], put("b", "1"), 3, written)
    .ok("c2", [5, 6], { type: "range", key: "a", end: "z", serializable: true }, 2, found(pair("a", "1", 2)))
    .done(),
  "a key that went with its lease": start()
    .ok("c1", [1, 2], put("a", "1", "77"), 2, written)
    .ok("c2", [3, 4], get("a"), 3, found())
    .done(),
  "versions start again after a delete": start()
    .ok("c1", [1, 2], put("a", "1"), 2, written)
    .ok("c1", [3, 4], remove("a"), 3, { type: "delete", deleted: 1 })
    .ok("c1", [5, 6], put("a", "2"), 4, written)
    .ok("c1", [7, 8], get("a"), 4, found(pair("a", "2", 4)))
    .done(),
};

const broken: Record<string, { history: History; rules: string[] }> = {
  "a lost write": {
    rules: ["linearizability", "lost", "model"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok("c2", [3, 4], get("a"), 2, found())
      .done(),
  },
  "a lost write whose revision came again": {
    rules: ["linearizability", "lost", "real time", "revisions"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok("c2", [3, 4], put("b", "1"), 2, written)
      .ok("c2", [5, 6], get("a"), 2, found())
      .done(),
  },
  "a stale read": {
    rules: ["linearizability", "lost", "real time"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok("c1", [3, 4], put("a", "2"), 3, written)
      .ok("c2", [5, 6], get("a"), 2, found(pair("a", "1", 2)))
      .done(),
  },
  "a stale read of one key under another's revision": {
    rules: ["linearizability", "lost", "model"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok("c1", [3, 4], put("a", "2"), 3, written)
      .ok("c2", [5, 6], get("a"), 3, found(pair("a", "1", 2)))
      .done(),
  },
  "two reads in the wrong order during one write": {
    rules: ["linearizability", "real time"],
    history: start()
      .ok("c2", [2, 3], get("a"), 2, found(pair("a", "1", 2)))
      .ok("c3", [4, 5], get("a"), 1, found())
      .ok("c1", [1, 9], put("a", "1"), 2, written)
      .done(),
  },
  "a write that was done twice": {
    rules: ["at most once", "linearizability"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok("c2", [3, 4], get("a"), 3, found(pair("a", "1", 3, { create: 2, version: 2 })))
      .done(),
  },
  "a write of unknown end that was done twice": {
    rules: ["at most once", "linearizability"],
    history: start()
      .unknown("c1", [1, 2], put("a", "1"))
      .ok("c2", [3, 4], get("a"), 2, found(pair("a", "1", 2)))
      .ok("c2", [5, 6], get("a"), 3, found(pair("a", "1", 3, { create: 2, version: 2 })))
      .done(),
  },
  "a refused write that happened": {
    rules: ["linearizability", "model"],
    history: start()
      .refused("c1", [1, 2], put("a", "1"), "kv.no-space")
      .ok("c2", [3, 4], get("a"), 2, found(pair("a", "1", 2)))
      .done(),
  },
  "a value from nowhere": {
    rules: ["linearizability", "model"],
    history: start()
      .ok("c2", [3, 4], get("a"), 2, found(pair("a", "1", 2)))
      .done(),
  },
  "a torn txn": {
    rules: ["linearizability", "lost", "model"],
    history: start()
      .ok("c1", [1, 2], both, 2, bothWritten)
      .ok("c2", [3, 4], get("a", "c"), 2, found(pair("a", "1", 2)))
      .done(),
  },
  "a torn stale read": {
    rules: ["model"],
    history: start()
      .ok("c1", [1, 2], both, 2, bothWritten)
      .ok(
        "c2",
        [3, 4],
        { type: "range", key: "a", end: "c", serializable: true },
        2,
        found(pair("a", "1", 2)),
      )
      .done(),
  },
  "a comparison that was told wrong": {
    rules: ["linearizability", "model"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok(
        "c2",
        [3, 4],
        {
          type: "txn",
          compare: [{ key: "a", target: "create", result: "=", to: 0 }],
          success: [{ type: "put", key: "a", value: "2" }],
          failure: [],
        },
        3,
        { type: "txn", succeeded: true, replies: [{ type: "put" }] },
      )
      .done(),
  },
  "a write that went back in revisions": {
    rules: ["real time"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 3, written)
      .ok("c2", [3, 4], put("b", "1"), 2, written)
      .done(),
  },
  "a delete that deleted more than there was": {
    rules: ["linearizability", "model"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok("c1", [3, 4], remove("a", "z"), 3, { type: "delete", deleted: 2 })
      .done(),
  },
  "a version that skipped one": {
    rules: ["linearizability", "model"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .ok("c1", [3, 4], get("a"), 2, found(pair("a", "1", 2, { version: 2 })))
      .done(),
  },
  "a key that went though nobody deleted it": {
    rules: ["linearizability", "lost", "model"],
    history: start()
      .ok("c1", [1, 2], put("a", "1"), 2, written)
      .watch([
        [1.1, { type: "open", start: 1 }],
        [1.2, { type: "created", revision: 1 }],
        [2.1, { type: "events", revision: 2, events: [putEvent(pair("a", "1", 2))] }],
      ])
      .ok("c2", [3, 4], get("a"), 2, found())
      .done(),
  },
};

test("what is right passes", (t) => {
  for (const [name, history] of Object.entries(good)) {
    const { violations } = checkHistory(history);
    t.same(violations.map(tell), [], name);
  }
  t.end();
});

test("each way to be wrong is found, and named", (t) => {
  for (const [name, { history, rules }] of Object.entries(broken)) {
    const { violations } = checkHistory(history);
    t.same([...new Set(violations.map(({ rule }) => rule))].sort(), rules, name);
    tells(t, name, violations.map(tell).join("\n"));
  }
  t.end();
});

/** A story names its clients. */
function tells(t: Test, name: string, text: string): void {
  t.match(text, /c\d /, `${name}: the story shows operations`);
}
