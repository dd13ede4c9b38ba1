/**
 * Sends once per turn of the loop: what all handlers answered meanwhile leaves in one write per connection. setImmediate comes
 * after the turn's I/O, so after the group commit whose callers are answered. Hundreds of connections are hundreds of writes to the
 * kernel: what does not fit into the time leaves first in the next turn.
 */
import type { TurnBudget } from "../../../base/turn-budget.ts";

/** Time of one turn for the writes. */
const mostMs = 1;

export interface Flushable {
  flush(): void;
}

export class Flusher {
  private readonly now: () => number;
  private readonly budget: TurnBudget;
  private waiting: Flushable[] = [];
  private turn: NodeJS.Immediate | undefined;

  /** `now` is in milliseconds, with fractions. */
  constructor(modules: { now: () => number; turn: TurnBudget }) {
    this.budget = modules.turn;
    this.now = modules.now;
  }

  /** Calls `each.flush` at the end of this turn, or soon after. Call it once per turn and connection. */
  later(each: Flushable): void {
    this.waiting.push(each);
    this.turn ??= setImmediate(() => this.flush());
  }

  private flush(): void {
    this.turn = undefined;
    const waiting = this.waiting;
    this.waiting = [];
    const end = this.now() + mostMs * this.budget.stretch;
    let flushed = 0;
    do waiting[flushed++]!.flush();
    while (flushed < waiting.length && this.now() < end);
    if (flushed === waiting.length) return;
    this.waiting = [...waiting.slice(flushed), ...this.waiting];
    this.turn ??= setImmediate(() => this.flush());
  }
}
