/** What watchers were told, good and broken. */
import { test } from "tap";
import { checkHistory } from "../../checker/check.ts";
import type { History } from "../../checker/history.ts";
import { tell } from "../../checker/violation.ts";
import type { WatchEvent } from "../../checker/watch-log.ts";
import { deleteEvent, HistoryBuilder, pair, put, putEvent, remove, written } from "./builder.ts";

type Notes = Parameters<HistoryBuilder["watch"]>[0];

/** a=1@2, b=1@3, a=2@4, a deleted @5, then {c, d}@6; and a steady watcher of everything, so that all of it is known. */
function world(): HistoryBuilder {
  return new HistoryBuilder()
    .ok("c1", [1, 2], put("a", "1"), 2, written)
    .ok("c1", [3, 4], put("b", "1"), 3, written)
    .ok("c1", [5, 6], put("a", "2"), 4, written)
    .ok("c1", [7, 8], remove("a"), 5, { type: "delete", deleted: 1 })
    .ok(
      "c1",
      [9, 10],
      {
        type: "txn",
        compare: [],
        success: [
          { type: "put", key: "d", value: "1" },
          { type: "put", key: "c", value: "1" },
        ],
        failure: [],
      },
      6,
      { type: "txn", succeeded: true, replies: [{ type: "put" }, { type: "put" }] },
    );
}

const a1 = putEvent(pair("a", "1", 2));
const b1 = putEvent(pair("b", "1", 3));
const a2 = putEvent(pair("a", "2", 4, { create: 2, version: 2 }), pair("a", "1", 2));
const aGone = deleteEvent("a", 5);
const c1 = putEvent(pair("c", "1", 6));
const d1 = putEvent(pair("d", "1", 6));

const opened: Notes = [
  [20, { type: "open", start: 1 }],
  [21, { type: "created", revision: 6 }],
];
function events(at: number, ...these: WatchEvent[]): Notes[number] {
  return [at, { type: "events", revision: 6, events: these }];
}

const good: Record<string, History> = {
  "all in one message": world()
    .watch([...opened, events(22, a1, b1, a2, aGone, d1, c1)])
    .done(),
  "one by one": world()
    .watch([...opened, events(22, a1), events(23, b1), events(24, a2, aGone), events(25, d1, c1)])
    .done(),
  "of one key": world()
    .watch([...opened, events(22, a1, a2), events(23, aGone)], "a", "")
    .done(),
  "broken and resumed": world()
    .watch([
      ...opened,
      events(22, a1, b1),
      [23, { type: "lost" }],
      [24, { type: "open", start: 4 }],
      [25, { type: "created", revision: 6 }],
      events(26, a2, aGone, d1, c1),
    ])
    .done(),
  "progress after all of it": world()
    .watch([...opened, events(22, a1, b1, a2, aGone, d1, c1), [23, { type: "progress", revision: 6 }]])
    .done(),
  "canceled by compaction": world()
    .ok("c2", [11, 12], { type: "compact", revision: 5 }, 6, { type: "done" })
    .watch([
      ...opened,
      [22, { type: "canceled", compacted: 5 }],
      [23, { type: "open", start: 5 }],
      [24, { type: "created", revision: 6 }],
      events(25, aGone, d1, c1),
    ])
    .done(),
  "from now": world()
    .watch([
      [20, { type: "open", start: 0 }],
      [21, { type: "created", revision: 4 }],
      events(22, aGone, d1, c1),
    ])
    .done(),
};

const broken: Record<string, History> = {
  "a gap": world()
    .watch([...opened, events(22, a1, a2)])
    .done(),
  "a gap that progress covers up": world()
    .watch([...opened, events(22, a1), [23, { type: "progress", revision: 4 }]])
    .done(),
  "a gap at the resumption": world()
    .watch([
      ...opened,
      events(22, a1),
      [23, { type: "lost" }],
      [24, { type: "open", start: 3 }],
      [25, { type: "created", revision: 6 }],
      events(26, a2, aGone),
    ])
    .done(),
  "out of order": world()
    .watch([...opened, events(22, a1, a2, b1)])
    .done(),
  "an event twice": world()
    .watch([...opened, events(22, a1, b1), events(23, b1, a2)])
    .done(),
  "half a revision": world()
    .watch([...opened, events(22, a1, b1, a2, aGone, d1)])
    .done(),
  "a revision in two messages": world()
    .watch([...opened, events(22, a1, b1, a2, aGone, d1), events(23, c1)])
    .done(),
  "a revision in the wrong order": world()
    .watch([...opened, events(22, a1, b1, a2, aGone, c1, d1)])
    .done(),
  "below the start": world()
    .watch([[20, { type: "open", start: 4 }], [21, { type: "created", revision: 6 }], events(22, b1, a2)])
    .done(),
  "before it was created": world()
    .watch([[20, { type: "open", start: 1 }], events(22, a1)])
    .done(),
  "what it does not watch": world()
    .watch([...opened, events(22, a1, b1)], "a", "")
    .done(),
  "a wrong value": world()
    .watch([...opened, events(22, putEvent(pair("a", "x", 2)))])
    .done(),
  "a delete as a put": world()
    .watch([...opened, events(22, a1, b1, a2, putEvent(pair("a", "3", 5)))])
    .done(),
  "a wrong pair before": world()
    .watch([...opened, events(22, a1, b1, putEvent(a2.pair, pair("a", "x", 2)))])
    .done(),
  "no pair before": world()
    .watch([...opened, events(22, a1, b1, putEvent(a2.pair, null))])
    .done(),
  "an event that nobody caused": world()
    .watch([...opened, events(22, a1, b1, a2, aGone, d1, c1), events(23, putEvent(pair("e", "1", 7)))])
    .done(),
  "a header before its events": world()
    .watch([...opened, [22, { type: "events", revision: 2, events: [a1, b1] }]])
    .done(),
  "canceled without need": world()
    .watch([...opened, events(22, a1, b1), [23, { type: "canceled", compacted: 3 }]])
    .done(),
};

test("watchers that were told all of it", (t) => {
  for (const [name, history] of Object.entries(good))
    t.same(checkHistory(history).violations.map(tell), [], name);
  t.end();
});

test("watchers that were not", (t) => {
  for (const [name, history] of Object.entries(broken)) {
    const told = checkHistory(history).violations.map(tell);
    t.ok(told.length > 0, name);
    t.comment(`${name}: ${told[0]}`);
  }
  t.end();
});
