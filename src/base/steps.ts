/**
 * Long work as a generator that yields about once a millisecond or more often. time-slice.ts runs it without blocking the event loop.
 * Other code may run between two steps, so each generator documents how it copes with changes to the state that it reads.
 */

/** Ending it early with `return()` releases whatever it holds. */
export type Steps<Result> = Generator<undefined, Result>;

/** Runs all steps without pausing: inside apply, and for work that is known to be small. */
export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Items sorted, and items merged, between two yields. */
const sortedAtOnce = 512;
const mergedAtOnce = 2048;

/** A stable sort. The result is a new array. */
export function* sortSteps<Item>(
  items: readonly Item[],
  compare: (left: Item, right: Item) => number,
): Steps<Item[]> {
  let runs: Item[][] = [];
  for (let from = 0; from < items.length; from += sortedAtOnce) {
    runs.push(items.slice(from, from + sortedAtOnce).sort(compare));
    yield;
  }
  while (runs.length > 1) {
    const merged: Item[][] = [];
    for (let i = 0; i < runs.length; i += 2) {
      const [left, right] = [runs[i]!, runs[i + 1]];
      merged.push(right === undefined ? left : yield* mergeSteps(left, right, compare));
      // The small merges of the first passes do not yield by themselves.
      yield;
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function* mergeSteps<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: (left: Item, right: Item) => number,
): Steps<Item[]> {
  const merged: Item[] = [];
  let [l, r] = [0, 0];
  while (l < left.length && r < right.length) {
    merged.push(compare(right[r]!, left[l]!) < 0 ? right[r++]! : left[l++]!);
    if (merged.length % mergedAtOnce === 0) yield;
  }
  for (; l < left.length; l++) merged.push(left[l]!);
  for (; r < right.length; r++) merged.push(right[r]!);
  return merged;
}
