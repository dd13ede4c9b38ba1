/**
 * Deadlines of equal length for many requests with one timer: they expire in the order in which they were added, so the
 * oldest is always the first of a list, and a settled one is forgotten at once. The list is linked by hand, and what has left it
 * points to nothing: base/short-lived-map.ts says what a Set would cost here.
 */
import { Instant } from "./ids.ts";
import type { Clock, Timer } from "./ports.ts";

/** One that is waited for. Who has thousands makes it part of what he keeps for each anyway. */
export abstract class Deadline {
  at: Instant = Instant(0);
  /** Null at the ends, and of one that is not waited for any more. For `Deadlines` alone, as `at`. */
  before: Deadline | null = null;
  after: Deadline | null = null;

  abstract expire(): void;
}

export class Deadlines {
  private readonly clock: Clock;
  private readonly lengthMs: number;
  private first: Deadline | null = null;
  private last: Deadline | null = null;
  private timer: Timer | undefined;

  constructor(options: { lengthMs: number }, modules: { clock: Clock }) {
    this.clock = modules.clock;
    this.lengthMs = options.lengthMs;
  }

  /** Expires a new deadline after the common length, unless it is removed first. */
  start(deadline: Deadline): void {
    // Rounded, because V8 allocates every non-integer field on the heap.
    deadline.at = Math.ceil(this.clock.now() + this.lengthMs) as Instant;
    deadline.before = this.last;
    if (this.last === null) this.first = deadline;
    else this.last.after = deadline;
    this.last = deadline;
    if (!this.timer) this.arm(deadline);
  }

  /** Of these deadlines; a second time does nothing. */
  remove(deadline: Deadline): void {
    const { before, after } = deadline;
    if (before === null && this.first !== deadline) return;
    if (before === null) this.first = after;
    else before.after = after;
    if (after === null) this.last = before;
    else after.before = before;
    deadline.before = null;
    deadline.after = null;
  }

  /** Those that are open, oldest first. */
  all(): Deadline[] {
    const open: Deadline[] = [];
    for (let deadline = this.first; deadline !== null; deadline = deadline.after) open.push(deadline);
    return open;
  }

  /** Expires everything that is still open: nobody waits for ever on something that has ended. */
  close(): void {
    this.timer?.cancel();
    while (this.first !== null) this.expire(this.first);
  }

  private expire(deadline: Deadline): void {
    this.remove(deadline);
    deadline.expire();
  }

  private arm(first: Deadline): void {
    this.timer = this.clock.at(first.at, () => {
      const now = this.clock.now();
      while (this.first !== null && this.first.at <= now) this.expire(this.first);
      // Only now: one that is added by who expires is not the next.
      this.timer = undefined;
      if (this.first !== null) this.arm(this.first);
    });
  }
}
