/**
 * Those who wait for units to come up: told when the machine of a unit reports that it runs, or that it will not. So whoever has started one need
 * not ask again and again.
 */
import { Instant } from "../../base/ids.ts";
import type { Clock, Timer } from "../../base/ports.ts";

interface Waiting {
  readonly unit: string;
  readonly timer: Timer;
  readonly resolve: () => void;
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
    await new Promise<void>((resolve) => {
      const timer = this.#clock.at(Instant(this.#clock.now() + withinMs), () => this.#tell(waiting));
      const waiting: Waiting = { unit, timer, resolve };
      this.#waiting.add(waiting);
    });
  }

  /** Machines have reported. */
  look(): void {
    for (const waiting of this.#waiting) if (this.#hasSettled(waiting.unit)) this.#tell(waiting);
  }

  close(): void {
    for (const waiting of this.#waiting) this.#tell(waiting);
  }

  #tell(waiting: Waiting): void {
    waiting.timer.cancel();
    this.#waiting.delete(waiting);
    waiting.resolve();
  }
}
