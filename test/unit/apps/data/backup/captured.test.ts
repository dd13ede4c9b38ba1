import { test } from "tap";
import { checkedCapture } from "../../../../../src/apps/data/backup/core/captured.ts";

const request = { count: 1, startedAt: 1000, endedAt: 2000 };
const good = { time: 1500, snapshots: ["0123abcd"], method: "freeze", pauseMs: 20 };

test("a host's result is validated", async (t) => {
  t.strictSame(checkedCapture({ ...good, more: "x" }, request), good);
  t.equal(checkedCapture({ ...good, time: 9e12 }, request).time, 2000, "a clock that is ahead");
  t.equal(checkedCapture({ ...good, time: 0 }, request).time, 1000, "a clock that is behind");
  const changes = [
    { snapshots: ["--option=1"] },
    { snapshots: [] },
    { snapshots: "a" },
    { method: "x" },
    { time: "1" },
    { pauseMs: {} },
  ];
  for (const result of [null, ...changes.map((change) => ({ ...good, ...change }))])
    t.throws(() => checkedCapture(result, request), /malformed/, JSON.stringify(result));
});
