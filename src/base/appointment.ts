/** One thing to do at a time that may be brought forward, never put off. */
import { Instant } from "./ids.ts";
import type { Clock, Timer } from "./ports.ts";

export class Appointment {
  readonly #clock: Clock;
  readonly #act: () => void;
  #timer: Timer | null = null;
  #due = Instant(Number.POSITIVE_INFINITY);

  constructor(options: { readonly act: () => void }, modules: { readonly clock: Clock }) {
    this.#act = options.act;
    this.#clock = modules.clock;
  }

  /** In `ms` at the latest. */
  within(ms: number): void {
    const due = Instant(this.#clock.now() + ms);
    if (this.#timer && this.#due <= due) return;
    this.#timer?.cancel();
    this.#due = due;
    this.#timer = this.#clock.at(due, () => {
      this.#timer = null;
      this.#act();
    });
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
