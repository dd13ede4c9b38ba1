/**
 * The states of all units, which other agents fetch from the engine's piece by piece: one answer with all of many thousand would hold up both
 * ends. A list stays as it was begun.
 */
import type { StatePiece, UnitStateView } from "../core/service.ts";

/** Agents that read at the same time; of more, the first begins again. */
const listsMax = 16;
/** About 150 kB, and a millisecond or two. */
const pieceLength = 1_000;

export class StateLists {
  readonly #lists = new Map<number, readonly UnitStateView[]>();
  #last = 0;

  /** The first piece of a new list. */
  begin(states: readonly UnitStateView[]): StatePiece {
    const list = ++this.#last;
    this.#lists.set(list, states);
    if (this.#lists.size > listsMax) this.#lists.delete(this.#lists.keys().next().value!);
    return this.next(list, 0)!;
  }

  /** Null if the list is not known any more. */
  next(list: number, from: number): StatePiece | null {
    const states = this.#lists.get(list);
    if (!states) return null;
    const isLast = from + pieceLength >= states.length;
    if (isLast) this.#lists.delete(list);
    return { list, states: states.slice(from, from + pieceLength), isLast };
  }
}
