/** A pause on the given clock. */
import { Instant } from "./ids.ts";
import type { Clock } from "./ports.ts";

export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.at(Instant(clock.now() + ms), resolve));
}
