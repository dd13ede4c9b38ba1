/**
 * The changes of a whole store on their way into the key index. Rows come in the order of history, in which one key's neighbour is
 * anywhere in a tree much larger than the processor's caches: a million keys took five times as long as they take by name. So
 * the changes are gathered, sorted in runs as they come, and merged into the index at the end, both in slices. Those of one key stay in the
 * order of history.
 *
 *     b1 a2 | b3 c4     runs: a2 b1, b3 c4     merged: a2 b1 b3 c4
 */

import type { Mark } from "./generation.ts";
import type { KeyIndex, Restored } from "./key-index.ts";
import { sortedPlaces } from "./sort-names.ts";

/** Sorted at once, in some milliseconds. */
const runLength = 16_384;
/** Numbers of one change: main, sub, bytes of the value, created, version. A version below 0 stands for a deletion. */
const cellSize = 5;

class Run {
  readonly #names: string[] = [];
  readonly #cells = new Float64Array(runLength * cellSize);
  #order: Uint32Array = new Uint32Array(0);
  #next = 0;
  /** The name of the next change, null behind the last. */
  name: string | null = null;

  get isFull(): boolean {
    return this.#names.length === runLength;
  }

  add(name: string, mark: Mark, change: Restored): void {
    const cell = this.#names.length * cellSize;
    this.#names.push(name);
    this.#cells[cell] = mark.main;
    this.#cells[cell + 1] = mark.sub;
    this.#cells[cell + 2] = mark.valueBytes;
    this.#cells[cell + 3] = change.created;
    this.#cells[cell + 4] = change.deleted ? -1 : change.version;
  }

  sort(): void {
    this.#order = sortedPlaces(this.#names);
    this.name = this.#names[this.#order[0]!] ?? null;
  }

  /** Gives the next change to the index. */
  restore(index: KeyIndex): void {
    const cells = this.#cells;
    const cell = this.#order[this.#next++]! * cellSize;
    const version = cells[cell + 4]!;
    index.restore(
      this.name!,
      { main: cells[cell]!, sub: cells[cell + 1]!, valueBytes: cells[cell + 2]! },
      { created: cells[cell + 3]!, version: Math.max(0, version), deleted: version < 0 },
    );
    this.name = this.#next < this.#names.length ? this.#names[this.#order[this.#next]!]! : null;
  }
}

export class LoadedChanges {
  /** Full and sorted, in the order of history. */
  #runs: Run[] = [];
  #filling: Run | null = null;
  /** While merging: numbers of runs that have changes left, as a heap with the lowest name first; of equal ones the oldest run. */
  #heap: number[] | null = null;

  /** Takes the next change in the order of history. */
  add(name: string, mark: Mark, change: Restored): void {
    this.#filling ??= new Run();
    this.#filling.add(name, mark, change);
    if (this.#filling.isFull) this.#endRun();
  }

  /** No more are added: gives up to `count` of them to the index. True: there are more. */
  merge(index: KeyIndex, count: number): boolean {
    const heap = this.#heap ?? this.#begin();
    for (let left = count; left > 0 && heap.length > 0; left--) {
      const run = this.#runs[heap[0]!]!;
      run.restore(index);
      if (run.name === null) {
        const last = heap.pop()!;
        if (heap.length > 0) heap[0] = last;
      }
      this.#sink(heap, 0);
    }
    if (heap.length > 0) return true;
    index.restored();
    this.reset();
    return false;
  }

  reset(): void {
    this.#runs = [];
    this.#filling = null;
    this.#heap = null;
  }

  #endRun(): void {
    if (this.#filling === null) return;
    this.#filling.sort();
    this.#runs.push(this.#filling);
    this.#filling = null;
  }

  #begin(): number[] {
    this.#endRun();
    const heap = this.#runs.map((_, number) => number);
    for (let at = heap.length >>> 1; at >= 0; at--) this.#sink(heap, at);
    this.#heap = heap;
    return heap;
  }

  /** Moves the run at `at` down to its place. */
  #sink(heap: number[], at: number): void {
    for (;;) {
      let first = at;
      for (let child = 2 * at + 1; child <= 2 * at + 2; child++) {
        if (child < heap.length && this.#isBefore(heap[child]!, heap[first]!)) first = child;
      }
      if (first === at) return;
      [heap[at], heap[first]] = [heap[first]!, heap[at]!];
      at = first;
    }
  }

  #isBefore(left: number, right: number): boolean {
    const a = this.#runs[left]!.name!;
    const b = this.#runs[right]!.name!;
    return left < right ? a <= b : a < b;
  }
}
