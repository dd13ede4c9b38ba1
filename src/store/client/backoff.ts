/** The pause between a client's attempts. */
import { backoffMs, withJitter } from "../../base/backoff.ts";
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";

/** Attempts count from 0. There is no pause while an endpoint is untried. */
export async function pauseBefore(
  attempt: number,
  endpoints: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const ms = backoffMs({ first: 25, max: 500 }, attempt + 1 - endpoints);
  if (ms > 0 && !signal.aborted) await sleep(clock, withJitter(ms, Math.random()), signal);
}
