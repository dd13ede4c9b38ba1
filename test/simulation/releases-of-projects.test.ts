/** The short form of `npm run sim -- --releases`. */
import { test } from "tap";
import { repetitions } from "../support/repetitions.ts";
import { simulateReleases } from "./edits/releases.ts";

test("what serves is the last successful release, and its plan foretold every change", async (t) => {
  const root = t.testdir();
  const failures = [];
  for (let seed = 1; seed <= repetitions(600); seed++) failures.push(await simulateReleases(seed, root));
  // A promotion after a rollback, which leaves the job with an earlier build.
  failures.push(await simulateReleases(12_192, root));
  t.same(failures.filter(Boolean).slice(0, 1), []);
});

test("without the mark on a built tag, the sequences find a build that leaves its release", async (t) => {
  const root = t.testdir();
  const failures = [];
  for (let seed = 1; seed <= 10; seed++) failures.push(await simulateReleases(seed, root, false));
  t.match(failures.join("\n"), /Seed \d+: (what serves|result|plan)/);
});
