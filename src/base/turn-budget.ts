/**
 * How long the work of clients may hold one turn of the event loop, all of it together: reading requests, applying what they wrote,
 * wide reads, watchers. Each of these asks until when it may go on and leaves the rest for the next turn. With a budget of its own
 * for each they would add up, and raft's timers would wait for the sum.
 */
import type { Instant } from "./ids.ts";

/**
 * The budget of one iteration while no requests queue. Writes to the sockets and the log, and garbage collection, take about as long
 * again. Longer iterations make collections slower, because what an iteration allocates stays alive until it ends.
 */
const turnMs = 4;
/**
 * Every iteration pays for a write to the log and to each socket. Requests that queue for much longer than an iteration gain nothing from
 * short ones, so the budget grows to half of their wait, up to this factor.
 */
const stretchMax = 2;

export interface TurnBudget {
  /**
   * Until when work that begins now may go on: for `mostMs`, less if the turn is used up, but `leastMs` in any case. Who works
   * several times in one turn says who he is, and has his least once.
   */
  until(mostMs: number, leastMs: number, who?: object): Instant;
  /** Reports how long the oldest unread request has waited. It counts for this iteration and the next. */
  queued(waitedMs: number): void;
  /** Reports that work had to be left for the next iteration. */
  leftOver(): void;
  /** The factor by which all time slices are currently longer. */
  readonly stretch: number;
}

export class SharedTurn implements TurnBudget {
  private readonly now: () => Instant;
  private readonly turn: () => number;
  private readonly onBacklog: (() => void) | undefined;
  private current = Number.NaN;
  private startedAt = 0;
  private isQueued = false;
  stretch = 1;
  /** Those who had their least in this turn. */
  private served: object[] = [];

  /** `turn` is a number that differs from one turn of the loop to the next. */
  constructor(modules: { now: () => Instant; turn: () => number; backlog?: (() => void) | undefined }) {
    this.onBacklog = modules.backlog;
    this.now = modules.now;
    this.turn = modules.turn;
  }

  until(mostMs: number, leastMs: number, who?: object): Instant {
    const now = this.now();
    const turn = this.turn();
    if (turn !== this.current) {
      this.current = turn;
      this.startedAt = now;
      if (!this.isQueued) this.stretch = 1;
      this.isQueued = false;
      if (this.served.length > 0) this.served = [];
    }
    const until = Math.min(now + mostMs * this.stretch, this.startedAt + turnMs * this.stretch);
    const least = now + leastMs * this.stretch;
    if (until >= least || (who && this.served.includes(who))) return Math.max(now, until) as Instant;
    if (who) this.served.push(who);
    return least as Instant;
  }

  queued(waitedMs: number): void {
    this.isQueued = true;
    this.leftOver();
    this.stretch = Math.min(stretchMax, Math.max(1, waitedMs / 2 / turnMs));
  }

  leftOver(): void {
    this.onBacklog?.();
  }
}

/** For one who shares the loop with nobody: `mostMs` each time. */
export function ownTurn(now: () => Instant): TurnBudget {
  return { until: (mostMs) => (now() + mostMs) as Instant, queued() {}, leftOver() {}, stretch: 1 };
}
