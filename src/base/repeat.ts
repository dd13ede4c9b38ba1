/** Something done again and again, by the given clock. */
import type { Instant } from "./ids.ts";
import type { Clock, Timer } from "./ports.ts";

/** The next multiple of `periodMs`. Periodic work that waits for it shares one wake-up of the process. */
export function alignedTick(clock: Clock, periodMs: number): Instant {
  return ((Math.floor(clock.now() / periodMs) + 1) * periodMs) as Instant;
}

/** Calls `work` every `periodMs`, first after one period. Returns how to stop. */
export function repeat(clock: Clock, periodMs: number, work: () => void): () => void {
  return repeatAt(clock, () => (clock.now() + periodMs) as Instant, work);
}

/** Like `repeat`, at each `alignedTick`. For work that an idle agent does, with a period of whole seconds. */
export function repeatAligned(clock: Clock, periodMs: number, work: () => void): () => void {
  return repeatAt(clock, () => alignedTick(clock, periodMs), work);
}

function repeatAt(clock: Clock, next: () => Instant, work: () => void): () => void {
  let timer: Timer;
  const arm = (): void => {
    timer = clock.at(next(), () => {
      arm();
      work();
    });
  };
  arm();
  return () => timer.cancel();
}
