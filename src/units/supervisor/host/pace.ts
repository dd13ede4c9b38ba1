/**
 * Spreads work over turns of the event loop: hundreds of units may start, end or be stopped in one, and the cluster's heartbeats share the
 * loop with them.
 */

/** Work of one turn; what is over it waits for the next. A piece may take as much again. */
const turnMs = 3;

interface Piece {
  readonly run: () => void;
  /** What it lets go on is not measured, and has the rest of the turn for itself. */
  readonly alone: boolean;
}

export class Pace {
  readonly #waiting: Piece[] = [];
  #usedMs = 0;
  #scheduled = false;

  /** Does it now if there is time in this turn, else later, in the order of asking. */
  do(run: () => void): void {
    this.#add({ run, alone: false });
  }

  /** Resolves when there is time. */
  turn(): Promise<void> {
    return new Promise((resolve) => this.#add({ run: resolve, alone: true }));
  }

  #add(piece: Piece): void {
    this.#waiting.push(piece);
    if (this.#waiting.length === 1) this.#work();
  }

  #work(): void {
    while (this.#waiting.length > 0 && this.#usedMs < turnMs) {
      const { run, alone } = this.#waiting[0]!;
      const start = performance.now();
      try {
        run();
      } finally {
        // Only now: who asks meanwhile is behind it.
        this.#waiting.shift();
      }
      this.#usedMs = alone ? turnMs : this.#usedMs + performance.now() - start;
    }
    if (this.#scheduled || this.#usedMs === 0) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.#usedMs = 0;
      this.#work();
    });
  }
}
