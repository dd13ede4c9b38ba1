/** Waits with a deadline: `until` for a condition that no event announces, and `inTime` for an event. */
import { setTimeout as pause } from "node:timers/promises";

export interface UntilOptions {
  /** The default is so long that only a hang reaches it: a busy machine must not fail a test. */
  readonly withinMs?: number;
  /** A fixed pause between probes, for callers that measure the wait. */
  readonly everyMs?: number;
}

const deadlineMs = 240_000;

/** Settles as `event` does, or rejects at the deadline. */
export function inTime<Result>(
  what: string,
  event: Result | Promise<Result>,
  withinMs = deadlineMs,
): Promise<Result> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(timedOut(what, withinMs)), withinMs).unref();
  return Promise.race([event, promise]).finally(() => clearTimeout(timer));
}

const timedOut = (what: string, ms: number): Error =>
  new Error(`timed out after ${ms} ms waiting until ${what}`);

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
  { withinMs = deadlineMs, everyMs }: UntilOptions = {},
): Promise<unknown> {
  const start = performance.now();
  for (;;) {
    const probeStart = performance.now();
    const result = await inTime(`${what}`, probe(), Math.max(withinMs, deadlineMs));
    if (result !== null && result !== undefined && result !== false) return result;
    const now = performance.now();
    if (now - start > withinMs) throw timedOut(`${what}`, withinMs);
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

/** etcd's API rejects a membership change until the members are connected and in sync, and has no view of that state. */
export const membersNotReady =
  /unhealthy.cluster|learner-not-ready|in sync with leader|not enough started members/;

/** Repeats a membership change after such a rejection, and after no other failure. */
export function whenMembersAreReady<Result>(change: () => Promise<Result>): Found<Result> {
  return until(`the members are ready for ${change}`, () =>
    change().catch((error: Error) => (membersNotReady.test(error.message) ? null : Promise.reject(error))),
  );
}
