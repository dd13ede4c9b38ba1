/** Waits for a condition that no event announces. */
import { setTimeout as pause } from "node:timers/promises";

export interface UntilOptions {
  /** The default is so long that only a hang reaches it: a busy machine must not fail a test. */
  readonly withinMs?: number;
  /** A fixed pause between probes, for callers that measure the wait. */
  readonly everyMs?: number;
}

type Probe<Result> = () => Result | Promise<Result>;
type Found<Result> = Promise<Exclude<Result, null | undefined | false>>;

/**
 * Resolves with the first result of `probe` that is not null, undefined or false, and rejects at the deadline. The error contains
 * `what`, or else the source of the probe.
 */
export function until<Result>(probe: Probe<Result>): Found<Result>;
export function until<Result>(what: string, probe: Probe<Result>, options?: UntilOptions): Found<Result>;
export async function until(
  what: string | Probe<unknown>,
  probe = what as Probe<unknown>,
  { withinMs = 240_000, everyMs }: UntilOptions = {},
): Promise<unknown> {
  const start = performance.now();
  for (;;) {
    const probeStart = performance.now();
    const result = await probe();
    if (result !== null && result !== undefined && result !== false) return result;
    const now = performance.now();
    if (now - start > withinMs) throw new Error(`timed out after ${withinMs} ms waiting until ${what}`);
    await pause(everyMs ?? pauseMs(now - start, now - probeStart));
  }
}

/**
 * A probe that starts a process or sends a request would otherwise keep a CPU busy, and delay the event that it waits for. During a long
 * wait, the pause grows until probes take a twentieth of the time.
 */
function pauseMs(waitedMs: number, probeMs: number): number {
  const longestMs = Math.min(Math.max(20 * probeMs, 20), 1000);
  return Math.max(Math.min(waitedMs / 10, longestMs), Math.min(2 * probeMs, longestMs));
}
