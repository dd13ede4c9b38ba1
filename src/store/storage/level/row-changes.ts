/** Merges rows that are only in memory into a scan of the database. */
import type { Row } from "./stream-format.ts";

/** A null value deletes the row. */
export type RowChange = readonly [key: Uint8Array, value: Uint8Array | null];

const sliceBytes = 256 * 1024;

/** Both are in key order, and a change replaces the row with its key. */
export async function* withChanges(
  slices: AsyncIterable<Row[]>,
  changes: readonly RowChange[],
): AsyncGenerator<Row[], void, undefined> {
  let next = 0;
  for await (const rows of slices) {
    const merged: RowChange[] = [];
    for (const row of rows) {
      let order = 1;
      for (; next < changes.length; next++) {
        const compared = Buffer.compare(changes[next]![0], row[0]);
        if (compared > 0) break;
        order = compared;
        merged.push(changes[next]!);
      }
      if (order !== 0) merged.push(row);
    }
    yield* slicesOf(merged);
  }
  yield* slicesOf(changes.slice(next));
}

function* slicesOf(changes: readonly RowChange[]): Generator<Row[]> {
  let slice: Row[] = [];
  let bytes = 0;
  for (const [key, value] of changes) {
    if (value === null) continue;
    slice.push([key, value]);
    bytes += key.length + value.length;
    if (bytes < sliceBytes) continue;
    yield slice;
    slice = [];
    bytes = 0;
  }
  if (slice.length > 0) yield slice;
}
