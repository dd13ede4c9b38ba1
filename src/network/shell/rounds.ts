/**
 * Pieces of work that must not mix, each in slices: one after the other, some milliseconds in a turn of the loop. What is small is done
 * within the call that asks for it. Asked for again while it waits, a piece is done once; while it is under way, once more.
 */
import { AgentError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import type { Steps } from "../../base/steps.ts";
import { Appointment } from "./appointment.ts";

/** Time of one slice; a step adds up to two at the end. The loop's limit is 10 ms. */
const sliceMs = 2;

export class Rounds<Kind extends string> {
  readonly #kinds: Readonly<Record<Kind, () => Steps<void>>>;
  readonly #clock: Clock;
  readonly #failed: (error: AgentError) => void;
  readonly #next: Appointment;
  readonly #waiting = new Set<Kind>();
  #current: Steps<void> | null = null;
  #isWorking = false;
  #isClosed = false;

  /** `failed` hears of an operating error, which ends its round. */
  constructor(
    options: { readonly kinds: Readonly<Record<Kind, () => Steps<void>>> },
    modules: { readonly clock: Clock; readonly failed: (error: AgentError) => void },
  ) {
    this.#kinds = options.kinds;
    this.#clock = modules.clock;
    this.#failed = modules.failed;
    this.#next = new Appointment({ act: () => this.#work() }, modules);
  }

  /** At once, or when the round under way is over. */
  begin(kind: Kind): void {
    this.#waiting.add(kind);
    if (!this.#current && !this.#isWorking) this.#work();
  }

  /** Leaves what is under way where it is. */
  close(): void {
    this.#next.cancel();
    this.#isClosed = true;
    // A round may close what it is a part of; then it is ended behind its step.
    if (!this.#isWorking) this.#current?.return();
  }

  #work(): void {
    const end = this.#clock.now() + sliceMs;
    this.#isWorking = true;
    while (this.#step()) {
      if (this.#clock.now() < end) continue;
      this.#next.within(0);
      break;
    }
    this.#isWorking = false;
  }

  /** One step of the round under way, or of the next one; false if there is none. */
  #step(): boolean {
    if (this.#isClosed) {
      this.#current?.return();
      this.#current = null;
      return false;
    }
    if (!this.#current) {
      const [kind] = this.#waiting;
      if (kind === undefined) return false;
      this.#waiting.delete(kind);
      this.#current = this.#kinds[kind]();
    }
    try {
      if (this.#current.next().done) this.#current = null;
    } catch (error) {
      this.#current = null;
      if (!(error instanceof AgentError)) throw error;
      this.#failed(error);
    }
    return true;
  }
}
