/**
 * Applies committed entries in batches until the time slice of this event-loop iteration is used up. Many callers wait on a promise, whose
 * continuation can take longer than the entry itself. So unlike `runSlice`, which is synchronous, this loop lets the continuations run
 * after each batch before it reads the clock.
 */
import type { TurnBudget } from "../../../base/turn-budget.ts";

/** The time slice, responses included. */
const mostMs = 2.5;
/** The slice when reading requests has used up the budget. Longer than reading's, so that admitted requests finish before new ones. */
const leastMs = 2;

export interface ApplyLoopModules {
  /** Applies one batch. True if more is ready. */
  readonly batch: () => boolean;
  /** Schedules a call of `run` in a later iteration. */
  readonly later: () => void;
  readonly now: () => number;
  readonly turn: TurnBudget;
  readonly fail: (error: unknown) => void;
}

export class ApplyLoop {
  readonly #modules: ApplyLoopModules;
  #running = false;
  #isScheduled = false;

  constructor(modules: ApplyLoopModules) {
    this.#modules = modules;
  }

  /** Starts a time slice, unless one is running. */
  run(): void {
    if (this.#running) return;
    this.#running = true;
    this.#next(this.#modules.turn.until(mostMs, leastMs, this));
  }

  /** Starts a time slice in the next iteration, after this one's writes to sockets and to the log. */
  runLater(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.run();
    });
  }

  #next(deadline: number): void {
    const { batch, later, now, fail } = this.#modules;
    try {
      if (!batch()) this.#running = false;
      else if (now() < deadline) afterMicrotasks(() => this.#next(deadline));
      else {
        this.#running = false;
        this.#modules.turn.leftOver();
        later();
      }
    } catch (error) {
      fail(error);
    }
  }
}

/** Calls `next` in this iteration, once the microtask queue is empty: a tick that a microtask schedules runs after all of them. */
function afterMicrotasks(next: () => void): void {
  queueMicrotask(() => process.nextTick(next));
}
