/** Runs a call on the leader, whichever agent that is. */
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import type { LeaderLocator } from "./ports.ts";

/** Either function resolves with null if its agent turned out not to lead and did nothing. */
export interface LeaderCall<Result> {
  /** Runs if this agent leads. Without it, the leader sends the request to itself. */
  readonly locally?: (() => Promise<Result | null>) | undefined;
  /** `url` is the leader's client URL. */
  remotely(url: string): Promise<Result | null>;
  /** Repeats the call for this long after the first attempt, while there is no leader. Default: one attempt. */
  readonly wait?: { readonly clock: Clock; readonly ms: number };
}

const retryMs = 100;

/** Null if no leader took the call. */
export async function callLeader<Result>(
  locator: LeaderLocator,
  call: LeaderCall<Result>,
): Promise<Result | null> {
  const { locally, remotely, wait } = call;
  let end: number | undefined;
  for (;;) {
    const leader = await locator.leader();
    const result = leader && (await (leader.self && locally ? locally() : remotely(leader.url)));
    if (result !== null || !wait) return result;
    // The first attempt may itself have lasted as long as an election.
    end ??= wait.clock.now() + wait.ms;
    await sleep(wait.clock, retryMs);
    if (wait.clock.now() >= end) return null;
  }
}
