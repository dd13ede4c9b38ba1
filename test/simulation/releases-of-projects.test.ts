/** The short form of `npm run sim -- --releases`. */
import { test } from "tap";
import { repetitions } from "../support/repetitions.ts";
import { simulateReleases } from "./edits/releases.ts";

test("what serves is the last release that was called live, and its plan foretold every change", async (t) => {
  const root = t.testdir();
  const failures = [];
  for (let seed = 1; seed <= repetitions(200); seed++) failures.push(await simulateReleases(seed, root));
  t.same(failures.filter(Boolean).slice(0, 1), []);
});

for (const [omission, finding, pattern] of [
  ["buildMarks", "a build that leaves its release", /Seed \d+: (what serves|result|plan)/],
  ["probes", "a live release that answers 500", /Seed \d+: result.*"answers 500" succeeded/],
  ["builtServices", "a promotion that leaves out a build", /Seed \d+: (promotion|what serves|plan)/],
] as const)
  test(`without ${omission}, the sequences find ${finding}`, async (t) => {
    const root = t.testdir();
    let failure = "";
    for (let seed = 1; seed <= 200 && !pattern.test(failure); seed++)
      failure = (await simulateReleases(seed, root, { [omission]: true })) ?? "";
    t.match(failure, pattern);
  });
