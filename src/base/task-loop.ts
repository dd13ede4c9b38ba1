/** Runs the steps of a background task one after the other, until a signal aborts. */
import { type Backoff, backoffMs } from "./backoff.ts";
import { AgentError } from "./errors.ts";
import { Instant } from "./ids.ts";
import type { Clock, Logger, Timer } from "./ports.ts";

export interface TaskOptions {
  /** Completes "failed to" in the log. */
  readonly action: string;
  /** The pause after a step has rejected with AgentError. Any other error is a bug. */
  readonly retryMs?: Backoff;
  /** The shortest pause before a step. */
  readonly gapMs?: number;
  /** Returns the time until the next step. Infinity waits for `wake`. */
  step(): number | Promise<number>;
}

interface TaskModules {
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

const defaultRetryMs = { first: 1000, max: 30_000 } as const;

export class TaskLoop {
  readonly #options: TaskOptions;
  readonly #modules: TaskModules;
  /** Null during a step. */
  #pause: { readonly earliest: number; timer: Timer | null } | null = null;
  #isWoken = false;
  #failures = 0;

  constructor(options: TaskOptions, modules: TaskModules) {
    this.#options = options;
    this.#modules = modules;
    modules.signal.addEventListener("abort", () => this.#pause?.timer?.cancel());
    this.#wait(0);
  }

  /** Requests a step that starts after this call. It does not shorten the pause after a failure. */
  wake(): void {
    if (this.#isWoken) return;
    this.#isWoken = true;
    if (!this.#pause) return;
    this.#pause.timer?.cancel();
    this.#pause.timer = this.#stepAt(this.#pause.earliest);
  }

  #wait(ms: number): void {
    const { gapMs = 0, retryMs = defaultRetryMs } = this.#options;
    const now = this.#modules.clock.now();
    const earliest = now + Math.max(gapMs, backoffMs(retryMs, this.#failures));
    this.#pause = { earliest, timer: this.#stepAt(this.#isWoken ? earliest : Math.max(earliest, now + ms)) };
  }

  #stepAt(time: number): Timer | null {
    const { signal, clock } = this.#modules;
    if (signal.aborted || time === Number.POSITIVE_INFINITY) return null;
    return clock.at(Instant(Math.max(time, clock.now())), () => void this.#step());
  }

  async #step(): Promise<void> {
    const { signal, logger } = this.#modules;
    this.#pause = null;
    this.#isWoken = false;
    let waitMs = 0;
    try {
      waitMs = await this.#options.step();
      this.#failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof AgentError)) throw error;
      const level = this.#failures++ === 0 ? "warn" : "debug";
      logger[level]({ problem: error.message }, `failed to ${this.#options.action}; retrying`);
    }
    this.#wait(waitMs);
  }
}
