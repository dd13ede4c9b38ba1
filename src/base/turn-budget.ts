/**
 * How long the work of clients may hold one turn of the event loop, all of it together: reading requests, applying what they wrote,
 * wide reads, watchers. Each of these asks until when it may go on and leaves the rest for the next turn. With a budget of its own
 * for each they would add up, and raft's timers would wait for the sum.
 */
import type { Instant } from "./ids.ts";

/**
 * Time of one turn for all of them. The limit is 10 ms, and what is not in it takes as much again: writing to the sockets and to the
 * log, and the collector. That has the more to do the longer a turn is, since what a turn makes is alive until it ends.
 */
const turnMs = 4;

export interface TurnBudget {
  /**
   * Until when work that begins now may go on: for `mostMs`, less if the turn is used up, but `leastMs` in any case. Who works
   * several times in one turn says who he is, and has his least once.
   */
  until(mostMs: number, leastMs: number, who?: object): Instant;
}

export class SharedTurn implements TurnBudget {
  readonly #now: () => Instant;
  readonly #turn: () => number;
  #current = Number.NaN;
  #endsAt = 0;
  /** Those who had their least in this turn. */
  #served: object[] = [];

  /** `turn` is a number that differs from one turn of the loop to the next. */
  constructor(modules: { now: () => Instant; turn: () => number }) {
    this.#now = modules.now;
    this.#turn = modules.turn;
  }

  until(mostMs: number, leastMs: number, who?: object): Instant {
    const now = this.#now();
    const turn = this.#turn();
    if (turn !== this.#current) {
      this.#current = turn;
      this.#endsAt = now + turnMs;
      if (this.#served.length > 0) this.#served = [];
    }
    const until = Math.min(now + mostMs, this.#endsAt);
    if (until >= now + leastMs || (who && this.#served.includes(who))) return Math.max(now, until) as Instant;
    if (who) this.#served.push(who);
    return (now + leastMs) as Instant;
  }
}

/** For one who shares the loop with nobody: `mostMs` each time. */
export function ownTurn(now: () => Instant): TurnBudget {
  return { until: (mostMs) => (now() + mostMs) as Instant };
}
