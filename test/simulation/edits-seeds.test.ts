/** Further seeds of `npm run sim -- --edits`, after those of edits.test.ts. */
import { setImmediate } from "node:timers/promises";
import tap, { test } from "tap";
import { repetitions } from "../support/repetitions.ts";
import { simulate } from "./edits/simulate.ts";

const firstSeed: number = 401;
const seeds: number = repetitions(2600);
/** Later seeds that have failed: a cancelled change of a host path (20049), and restores that a new leader repeats. */
const regressionSeeds: readonly number[] = [3468, 5774, 7390, 8783, 12073, 20049, 27832, 30092, 37720];
/** All seeds need about three minutes of CPU time. */
const timeoutMs: number = 3_600_000;

tap.setTimeout(timeoutMs);

test("random sequences", { timeout: timeoutMs }, async (t): Promise<void> => {
  const root = t.testdir();
  const range = Array.from({ length: seeds }, (_, index) => firstSeed + index);
  for (const seed of [...regressionSeeds, ...range]) {
    // Weak references, such as those of AbortSignal.any, are released only between event-loop iterations.
    await setImmediate();
    const { violation } = await simulate(seed, root);
    t.equal(violation?.message, undefined, `npm run sim -- --edits --seed ${seed}`);
  }
});
