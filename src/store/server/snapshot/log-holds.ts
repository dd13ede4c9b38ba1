/**
 * What raft's log keeps for followers that are being sent a snapshot: the entries behind it, or they would need another one when
 * they have it. A hold outlasts the transfer for a while: a broken one can go on with the same file then, and after a good one
 * the follower first has to get these entries.
 */
import { Index, Instant } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";

/** After a transfer, however it ended. */
const graceMs = 60_000;

export interface LogHold {
  /** The transfer has ended. */
  release(): void;
}

export class LogHolds {
  readonly #clock: Clock;
  /** The last index that the snapshot covers; until when, or null while it is being sent. */
  readonly #holds = new Set<{ readonly index: Index; until: Instant | null }>();

  constructor(modules: { readonly clock: Clock }) {
    this.#clock = modules.clock;
  }

  /** Keeps what follows `index`. Returns how to end that. */
  hold(index: Index): LogHold {
    const hold: { index: Index; until: Instant | null } = { index, until: null };
    this.#holds.add(hold);
    return {
      release: () => {
        hold.until = Instant(this.#clock.now() + graceMs);
      },
    };
  }

  /** The first entry that is kept, or null if nothing is. */
  get keepFrom(): Index | null {
    const now = this.#clock.now();
    let first: number | null = null;
    for (const hold of this.#holds) {
      if (hold.until !== null && hold.until <= now) this.#holds.delete(hold);
      else first = Math.min(first ?? Number.POSITIVE_INFINITY, hold.index + 1);
    }
    return first === null ? null : Index(first);
  }
}
