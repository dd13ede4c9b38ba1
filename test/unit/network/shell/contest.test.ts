import { test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { Contest } from "../../../../src/network/shell/contest.ts";

test("corrections that do not stay at all", (t) => {
  const contest = new Contest();
  for (let now = 0; now < 19; now++) contest.corrected(Instant(now));
  t.notOk(contest.isOn);
  contest.corrected(Instant(19));
  t.ok(contest.isOn);
  contest.fine(Instant(20));
  t.notOk(contest.isOn);
  t.end();
});

test("corrections that stay for a moment, for ever", (t) => {
  const contest = new Contest();
  let now = 0;
  const round = (pauseMs: number): void => {
    contest.corrected(Instant(now));
    contest.fine(Instant(now + 5));
    now += pauseMs;
  };
  for (let count = 0; count < 999; count++) round(12);
  t.notOk(contest.isOn);
  round(12);
  t.ok(contest.isOn);
  // Once a second is still a contest, as long as each look finds something.
  for (let count = 1; count <= 5; count++) contest.corrected(Instant(now + count * 1000));
  t.ok(contest.isOn);
  contest.fine(Instant(now + 6000));
  t.notOk(contest.isOn);
  t.end();
});
