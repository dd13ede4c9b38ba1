/** Counts events per key in fixed windows. */

export class RateLimit {
  readonly #limits: { readonly windowMs: number; readonly perKey: number; readonly keysMax: number };
  #counts = new Map<string, number>();
  #windowEnd = Number.NEGATIVE_INFINITY;

  constructor(limits: { readonly windowMs: number; readonly perKey: number; readonly keysMax: number }) {
    this.#limits = limits;
  }

  /** False if the key has used up its window, or if it is new and the window already has `keysMax` keys. */
  admit(key: string, now: number): boolean {
    const { windowMs, perKey, keysMax } = this.#limits;
    if (now >= this.#windowEnd) {
      this.#counts = new Map();
      this.#windowEnd = now + windowMs;
    }
    const count = this.#counts.get(key) ?? 0;
    if (count >= perKey || (count === 0 && this.#counts.size >= keysMax)) return false;
    this.#counts.set(key, count + 1);
    return true;
  }
}
