/**
 * All rows of a database from what its tables and write logs hold: by key, each as it was written last. Nearly always one table
 * goes on for long before another has the next key, so the heap is seldom moved.
 *
 *     table: a=1 (sequence 7), c=1 (8)    log: a=2 (20), b deleted (21), d=1 (22)    ->    a=2 c=1 d=1
 */
import { asBuffer } from "../../../base/bytes.ts";
import type { PackedRows } from "./packed-rows.ts";
import type { Row } from "./stream-format.ts";

/** In slices; views into what `tables` hold. */
export function* mergedRows(tables: readonly PackedRows[], sliceRows: number): Generator<Row[]> {
  const heap = tables.filter(({ marks }) => marks.length > 0).map((rows) => new Cursor(rows));
  for (let at = heap.length >>> 1; at >= 0; at--) sink(heap, at);
  let former: Buffer | null = null;
  let slice: Row[] = [];
  while (heap.length > 0) {
    const top = heap[0]!;
    const key = top.key;
    // Of several rows of one key the newest comes first.
    if (former === null || !former.equals(key)) {
      if (top.isPut) slice.push([key, top.row]);
      former = key;
    }
    if (!top.next()) {
      const last = heap.pop()!;
      if (heap.length > 0) heap[0] = last;
    }
    sink(heap, 0);
    if (slice.length < sliceRows) continue;
    yield slice;
    slice = [];
  }
  if (slice.length > 0) yield slice;
}

/** The row of the lowest key; none of an empty database. */
export function firstRow(tables: readonly PackedRows[]): Row[] {
  for (const rows of mergedRows(tables, 1)) return rows;
  return [];
}

/** A place in the rows of one table. */
class Cursor {
  readonly #rows: PackedRows;
  readonly #bytes: Buffer;
  #at = 0;
  #from = 0;
  #keyEnd: number;

  constructor(rows: PackedRows) {
    this.#rows = rows;
    this.#bytes = asBuffer(rows.bytes);
    this.#keyEnd = rows.ends[0]!;
  }

  get key(): Buffer {
    return this.#bytes.subarray(this.#from, this.#keyEnd);
  }

  get row(): Buffer {
    return this.#bytes.subarray(this.#keyEnd, this.#rows.ends[2 * this.#at + 1]);
  }

  get isPut(): boolean {
    return this.#rows.marks[this.#at]! % 2 === 1;
  }

  /** False behind the last row. */
  next(): boolean {
    const { ends, marks } = this.#rows;
    this.#from = ends[2 * this.#at + 1]!;
    this.#at += 1;
    this.#keyEnd = ends[2 * this.#at]!;
    return this.#at < marks.length;
  }

  /** Whether its row comes first: that of the lower key, or the newer one. */
  isBefore(other: Cursor): boolean {
    const [left, right] = [this.#bytes, other.#bytes];
    let [i, j] = [this.#from, other.#from];
    while (i < this.#keyEnd && j < other.#keyEnd && left[i] === right[j]) {
      i += 1;
      j += 1;
    }
    if (j === other.#keyEnd)
      return i === this.#keyEnd && this.#rows.marks[this.#at]! > other.#rows.marks[other.#at]!;
    return i === this.#keyEnd || left[i]! < right[j]!;
  }
}

/** Moves the cursor at `at` down to its place. */
function sink(heap: Cursor[], at: number): void {
  for (let place = at; ; ) {
    let first = place;
    for (let child = 2 * place + 1; child <= 2 * place + 2 && child < heap.length; child++) {
      if (heap[child]!.isBefore(heap[first]!)) first = child;
    }
    if (first === place) return;
    const moved = heap[place]!;
    heap[place] = heap[first]!;
    heap[first] = moved;
    place = first;
  }
}
