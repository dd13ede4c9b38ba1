/** Runs a call on the leader, whichever agent that is. */
import { backoffMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import type { LeaderLocator } from "./ports.ts";

/** Either function resolves with null if the call failed and is safe to repeat. */
export interface LeaderCall<Result> {
  /** Runs if this agent leads. Without it, the leader sends the request to itself. */
  readonly locally?: (() => Promise<Result | null>) | undefined;
  /** `url` is the leader's client URL. */
  remotely(url: string): Promise<Result | null>;
  /** With a clock, the call is repeated until a leader takes it or the deadline passes. Default: one attempt. */
  readonly clock?: Clock;
}

/** Long enough for several elections. */
const leaderWaitMs = 8000;
const backoff = { first: 50, max: 400 } as const;

/** Null if no leader took the call. */
export async function callLeader<Result>(
  locator: LeaderLocator,
  call: LeaderCall<Result>,
): Promise<Result | null> {
  const { locally, remotely, clock } = call;
  let end: number | undefined;
  for (let failures = 1; ; failures++) {
    const leader = await locator.leader();
    const result = leader && (await (leader.self && locally ? locally() : remotely(leader.url)));
    if (result !== null || !clock) return result;
    // The first attempt may itself have lasted as long as an election.
    end ??= clock.now() + leaderWaitMs;
    await sleep(clock, backoffMs(backoff, failures));
    if (clock.now() >= end) return null;
  }
}
