/** Exponential backoff. */

/** In milliseconds. */
export interface Backoff {
  readonly first: number;
  readonly max: number;
}

/** The pause after `failures` consecutive failures: `first` after one, and then twice as long each time. */
export function backoffMs({ first, max }: Backoff, failures: number): number {
  return failures < 1 ? 0 : Math.min(max, first * 2 ** (failures - 1));
}

/** Between half of `ms` and all of it, so that clients which failed together do not retry together. `random` is in [0, 1). */
export function withJitter(ms: number, random: number): number {
  return ms * (1 - random / 2);
}
