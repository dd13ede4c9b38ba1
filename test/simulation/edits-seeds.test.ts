/** Further seeds of `npm run sim -- --edits`, after those of edits.test.ts. They are the same with and without `--long`. */
import { setImmediate } from "node:timers/promises";
import tap, { test } from "tap";
import { simulate } from "./edits/simulate.ts";

const firstSeed: number = 401;
const lastSeed: number = 3000;
/** The seeds need about three minutes of CPU time. */
const timeoutMs: number = 3_600_000;

tap.setTimeout(timeoutMs);

test("random sequences", { timeout: timeoutMs }, async (t): Promise<void> => {
  const root = t.testdir();
  for (let seed = firstSeed; seed <= lastSeed; seed++) {
    // Weak references, such as those of AbortSignal.any, are released only between event-loop iterations.
    await setImmediate();
    const { violation } = await simulate(seed, root);
    t.equal(violation?.message, undefined, `npm run sim -- --edits --seed ${seed}`);
  }
});
