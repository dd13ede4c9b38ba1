/** Runs steps to their end for somebody who can wait, a little in each turn of the loop. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../base/ports.ts";
import type { Steps } from "../../base/steps.ts";

/** Time of one slice. */
const sliceMs = 2;

/** Rejects with what the steps throw. */
export async function unhurried<Result>(steps: Steps<Result>, clock: Clock): Promise<Result> {
  for (let end = clock.now() + sliceMs; ; ) {
    const step = steps.next();
    if (step.done) return step.value;
    if (clock.now() < end) continue;
    await nextTurn();
    end = clock.now() + sliceMs;
  }
}
