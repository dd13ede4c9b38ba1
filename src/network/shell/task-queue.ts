/**
 * Runs tasks one at a time, in time slices. A short task completes within the call that requests it. A task that is requested again while
 * it is queued runs once; one that is requested while it is running runs again afterwards.
 */

import { Appointment } from "../../base/appointment.ts";
import { AgentError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import type { Steps } from "../../base/steps.ts";
import { runSlice } from "../../base/time-slice.ts";

/** The last step of a slice may add 2 ms. The event loop may be blocked for 10 ms at most. */
const sliceMs = 2;

export class TaskQueue<Kind extends string> {
  readonly #kinds: Readonly<Record<Kind, () => Steps<void>>>;
  readonly #clock: Clock;
  readonly #failed: (error: AgentError) => void;
  readonly #nextSlice: Appointment;
  readonly #queued = new Set<Kind>();
  /** Null while the queue is idle. */
  #draining: Steps<void> | null = null;
  #isInSlice = false;
  #isClosed = false;

  /** An AgentError ends its task and is passed to `failed`. */
  constructor(
    options: { readonly kinds: Readonly<Record<Kind, () => Steps<void>>> },
    modules: { readonly clock: Clock; readonly failed: (error: AgentError) => void },
  ) {
    this.#kinds = options.kinds;
    this.#clock = modules.clock;
    this.#failed = modules.failed;
    this.#nextSlice = new Appointment({ act: () => this.#runSlice() }, modules);
  }

  /** Starts the task now, or after the tasks ahead of it. */
  request(kind: Kind): void {
    this.#queued.add(kind);
    if (this.#draining === null && !this.#isClosed) this.#runSlice();
  }

  /** Abandons the running task. If that task is the caller, it ends after its current step. */
  close(): void {
    this.#nextSlice.cancel();
    this.#isClosed = true;
    if (!this.#isInSlice) this.#draining?.return();
  }

  #runSlice(): void {
    this.#draining ??= this.#drain();
    this.#isInSlice = true;
    const isDone = runSlice(this.#draining, this.#clock.now() + sliceMs, this.#clock) !== null;
    this.#isInSlice = false;
    if (isDone) this.#draining = null;
    else this.#nextSlice.within(0);
  }

  *#drain(): Steps<void> {
    // A Set's iterator also visits the entries that are added meanwhile.
    for (const kind of this.#queued) {
      this.#queued.delete(kind);
      try {
        for (const _ of this.#kinds[kind]()) {
          if (this.#isClosed) return;
          yield;
        }
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
        this.#failed(error);
      }
      if (this.#isClosed) return;
      if (this.#queued.size > 0) yield;
    }
  }
}
