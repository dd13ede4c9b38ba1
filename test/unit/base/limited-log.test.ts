import { test } from "tap";
import { LimitedLog } from "../../../src/base/limited-log.ts";
import { silent } from "../../../src/base/ports.ts";
import { HandClock } from "../../support/hand-clock.ts";

test("five lines in ten seconds, one of each kind, and a count of all events", async (t) => {
  const clock = new HandClock();
  const lines: object[] = [];
  const logger = { ...silent, warn: (fields: object) => void lines.push(fields) };
  const log = new LimitedLog({ message: "failed", counter: "failures" }, { clock, logger });
  for (let at = 0; at < 100; at++) log.warn({});
  t.equal(lines.splice(0).length, 5);
  await clock.advance(10_000);
  for (const kind of ["a", "a", "b"]) log.warn({ kind }, kind);
  t.same(lines, [
    { kind: "a", failures: 101 },
    { kind: "b", failures: 103 },
  ]);
});
