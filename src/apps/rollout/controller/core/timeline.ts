/**
 * How long things have been as they are, by the leader's monotonic clock. A new leader starts from zero, which can only lengthen a
 * deadline or a backoff; wall clocks of different hosts are never compared.
 */
import type { Instant } from "../../../../base/ids.ts";

interface Entry {
  readonly value: string;
  readonly since: Instant;
}

/** The memory of one service. What a plan does not ask about is forgotten. */
export class Timeline {
  #former: Map<string, Entry> | null = null;
  #current: Map<string, Entry> | null = null;

  /** Call it before each plan. */
  advance(): void {
    this.#former = this.#current;
    this.#current = null;
  }

  /** The value that the earliest of consecutive plans gave `subject`. */
  first(subject: string, value: string, now: Instant): string {
    const first = (this.#current?.get(subject) ?? this.#former?.get(subject))?.value ?? value;
    this.elapsed(subject, first, now);
    return first;
  }

  /** The highest value that consecutive plans have given `subject`. */
  highest(subject: string, value: number, now: Instant): number {
    const highest = Math.max(
      value,
      Number((this.#current?.get(subject) ?? this.#former?.get(subject))?.value ?? value),
    );
    this.elapsed(subject, `${highest}`, now);
    return highest;
  }

  /** Milliseconds for which consecutive plans have given `subject` this value. */
  elapsed(subject: string, value: string, now: Instant): number {
    const known = this.#current?.get(subject) ?? this.#former?.get(subject);
    const entry = known?.value === value ? known : { value, since: now };
    this.#current ??= new Map();
    this.#current.set(subject, entry);
    return now - entry.since;
  }
}
