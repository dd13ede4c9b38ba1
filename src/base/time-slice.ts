/** Runs long work in time slices, so that it does not block the event loop. */
import { setImmediate as nextIteration } from "node:timers/promises";
import type { Clock } from "./ports.ts";
import type { Steps } from "./steps.ts";

/**
 * Runs one time slice: advances `steps` at least once, and then until it returns, yields a value, or the deadline passes. Returns null
 * if the deadline ended the slice. A yield of null or undefined only marks a point where the work may pause.
 */
export function runSlice<Chunk, Result>(
  steps: Iterator<Chunk, Result>,
  deadline: number,
  clock: { now(): number },
): IteratorResult<NonNullable<Chunk>, Result> | null {
  do {
    const step = steps.next();
    if (step.done || (step.value !== null && step.value !== undefined))
      return step as IteratorResult<NonNullable<Chunk>, Result>;
  } while (clock.now() < deadline);
  return null;
}

/** Runs `steps` to the end, for `sliceMs` in each event-loop iteration. The first slice runs within the call. */
export async function runSliced<Result>(
  steps: Steps<Result>,
  sliceMs: number,
  clock: Pick<Clock, "now">,
): Promise<Result> {
  for (;;) {
    const step = runSlice(steps, clock.now() + sliceMs, clock);
    if (step?.done) return step.value;
    await nextIteration();
  }
}
