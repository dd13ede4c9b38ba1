/**
 * Work that answers clients, in portions within one turn of the loop. An answer is a promise that resolves: what its caller then does
 * (encode, frame, hand to the connection) takes longer than the work itself and comes only when the work has returned. So after
 * each portion everybody who was answered goes on first, and then the clock shows what the portion really took.
 */
import type { TurnBudget } from "./turn-budget.ts";

/** Time of one turn, answers included. */
const mostMs = 1.5;
/** When reading requests used up the turn. More than reading has then: what was let in is finished before more is. */
const leastMs = 1.2;

export class Portions {
  readonly #portion: () => boolean;
  readonly #later: () => void;
  readonly #now: () => number;
  readonly #turn: TurnBudget;
  readonly #fail: (error: unknown) => void;
  #running = false;

  /** `portion` does a little and says whether there is more to do now; `later` asks for a further turn. */
  constructor(modules: {
    portion: () => boolean;
    later: () => void;
    now: () => number;
    turn: TurnBudget;
    fail: (error: unknown) => void;
  }) {
    this.#portion = modules.portion;
    this.#later = modules.later;
    this.#now = modules.now;
    this.#turn = modules.turn;
    this.#fail = modules.fail;
  }

  /** Works in this turn; does nothing if that is under way. */
  run(): void {
    if (this.#running) return;
    this.#running = true;
    this.#next(this.#turn.until(mostMs, leastMs, this));
  }

  #next(end: number): void {
    try {
      if (!this.#portion()) this.#running = false;
      else if (this.#now() < end) afterAnswers(() => this.#next(end));
      else {
        this.#running = false;
        this.#later();
      }
    } catch (error) {
      this.#fail(error);
    }
  }
}

/** Calls `next` in this turn of the loop, when everything that follows from resolved promises has run: a tick comes after them all. */
function afterAnswers(next: () => void): void {
  queueMicrotask(() => process.nextTick(next));
}
