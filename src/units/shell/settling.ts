/**
 * Those who wait for units to come up: told when the machine of a unit reports that it runs, or that it will not. So whoever has started one need
 * not ask again and again.
 */
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";

interface Waiting {
  readonly unit: string;
  readonly ended: AbortController;
}

/** Of more, each is told at once and may look for itself. */
const waitingMax = 1_000;

export class Settling {
  readonly #clock: Clock;
  readonly #hasSettled: (unit: string) => boolean;
  readonly #waiting = new Set<Waiting>();

  constructor(modules: { readonly clock: Clock; readonly hasSettled: (unit: string) => boolean }) {
    this.#clock = modules.clock;
    this.#hasSettled = modules.hasSettled;
  }

  /** Resolves when the unit has settled, or after so long. */
  async settled(unit: string, withinMs: number): Promise<void> {
    if (this.#hasSettled(unit) || this.#waiting.size >= waitingMax) return;
    const waiting: Waiting = { unit, ended: new AbortController() };
    this.#waiting.add(waiting);
    await sleep(this.#clock, withinMs, waiting.ended.signal);
    this.#waiting.delete(waiting);
  }

  /** Machines have reported. */
  look(): void {
    for (const waiting of this.#waiting) if (this.#hasSettled(waiting.unit)) waiting.ended.abort();
  }

  close(): void {
    for (const waiting of this.#waiting) waiting.ended.abort();
  }
}
