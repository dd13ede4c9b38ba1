/** Sorting many thousand things takes longer than the agent may be held up, so it is done in turns. */
import type { Clock } from "../../base/ports.ts";

const sliceMs = 4;
/** Sorted at once: about a millisecond. */
const runLength = 1_000;

/** Lets others go on when this work has had its turn. */
export class Turns {
  readonly #clock: Clock;
  #end: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#end = clock.now() + sliceMs;
  }

  async rest(): Promise<void> {
    if (this.#clock.now() < this.#end) return;
    await new Promise<void>((resolve) => void this.#clock.at(this.#clock.now(), resolve));
    this.#end = this.#clock.now() + sliceMs;
  }
}

/** A sorted copy; `before` says whether the first belongs before the second. */
export async function sortInTurns<Item>(
  items: readonly Item[],
  before: (one: Item, other: Item) => boolean,
  clock: Clock,
): Promise<readonly Item[]> {
  const turns = new Turns(clock);
  // Short runs first, then these joined in pairs.
  let runs: (readonly Item[])[] = [];
  for (let at = 0; at < items.length; at += runLength) {
    runs.push(items.slice(at, at + runLength).sort((a, b) => (before(a, b) ? -1 : before(b, a) ? 1 : 0)));
    await turns.rest();
  }
  while (runs.length > 1) {
    const joined: (readonly Item[])[] = [];
    for (let at = 0; at < runs.length; at += 2)
      joined.push(runs[at + 1] ? await join(runs[at]!, runs[at + 1]!, before, turns) : runs[at]!);
    runs = joined;
  }
  return runs[0] ?? [];
}

async function join<Item>(
  one: readonly Item[],
  other: readonly Item[],
  before: (one: Item, other: Item) => boolean,
  turns: Turns,
): Promise<readonly Item[]> {
  const all: Item[] = [];
  let [a, b] = [0, 0];
  while (a < one.length || b < other.length) {
    const second = a === one.length || (b < other.length && before(other[b]!, one[a]!));
    all.push(second ? other[b++]! : one[a++]!);
    if (all.length % runLength === 0) await turns.rest();
  }
  return all;
}
