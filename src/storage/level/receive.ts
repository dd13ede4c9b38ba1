/**
 * Writes the rows of a snapshot into a new database, durably. Nobody uses the database before it is whole, so its write logs, which leveldb
 * removes after some megabytes each, need not reach the disk at all: half of what a synced one writes. Tables are synced by leveldb itself, and
 * at the end the rows that are in memory become one.
 *
 * The rows are taken along on the way, as an audit would find them: nobody has to read them back to serve them.
 */
import type { Index } from "../../base/ids.ts";
import { GarbageMeter } from "../../host/garbage-meter.ts";
import { syncDirectory } from "../../host/sync-directory.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { BatchWriter } from "./batch-writer.ts";
import { metaKey, metaRowVersions } from "./meta-row.ts";
import { compactRange, openDatabase } from "./open-database.ts";
import { type PackedRows, RowPacker } from "./packed-rows.ts";
import { damaged, decodeStream, type Row } from "./stream-format.ts";

/** A batch ends at either limit: filling it blocks the event loop for a few milliseconds. */
const batchBytesMax = 1024 * 1024;
const batchRowsMax = 2048;
/** Rows that are packed together: so few that no array of theirs becomes large, so many that there are few to merge. */
const packedRowsMax = 16 * 1024;

export interface FillOptions {
  readonly path: string;
  readonly meta: SnapshotMeta;
}

export interface Filled {
  readonly rows: number;
  readonly bytes: number;
}

export interface Received extends Filled {
  /** What the database holds, for `LevelOptions.audited`; null if the rows did not come by key. */
  readonly packed: readonly PackedRows[] | null;
}

/** See `LevelStorage.receive`. */
export async function receiveSnapshot(
  options: FillOptions,
  chunks: AsyncIterable<Uint8Array>,
): Promise<Received> {
  const { meta } = options;
  const along = new RowsAlong();
  const { metaRow, ...filled } = await writeRows(options, slicesOf(chunks, meta.index, along));
  return { ...filled, packed: along.end(metaRow) };
}

async function* slicesOf(
  chunks: AsyncIterable<Uint8Array>,
  index: Index,
  along: RowsAlong,
): AsyncGenerator<readonly Row[]> {
  for await (const part of decodeStream(chunks)) {
    if (part.type === "rows") {
      const { rows } = part;
      along.add(rows);
      yield rows;
    } else if (part.appliedIndex !== index)
      throw damaged(`applied index is ${part.appliedIndex}, expected ${index}`);
  }
}

/** Packs the rows that pass, as long as they come by key. */
class RowsAlong {
  readonly #packer = new RowPacker();
  readonly #packed: Array<PackedRows | null> = [];
  #rows = 0;
  #last: Uint8Array | null = null;
  #isSorted = true;

  add(rows: readonly Row[]): void {
    if (!this.#isSorted) return;
    for (const [key, value] of rows) {
      if (this.#last !== null && Buffer.compare(this.#last, key) >= 0) {
        this.#isSorted = false;
        return;
      }
      this.#last = key;
      this.#packer.add(key, 0, value);
    }
    this.#rows += rows.length;
    if (this.#rows >= packedRowsMax) this.#take();
  }

  end(metaRow: Uint8Array): readonly PackedRows[] | null {
    this.#take();
    this.#packer.add(metaKey, 0, metaRow);
    this.#take();
    const packed = this.#packed.filter((rows) => rows !== null);
    return this.#isSorted && packed.length === this.#packed.length ? packed : null;
  }

  #take(): void {
    this.#packed.push(this.#packer.take());
    this.#rows = 0;
  }
}

/** See `LevelStorage.fill`. */
export async function fillDatabase(options: FillOptions, slices: Iterable<readonly Row[]>): Promise<Filled> {
  const { rows, bytes } = await writeRows(options, slices);
  return { rows, bytes };
}

async function writeRows(
  { path, meta }: FillOptions,
  slices: AsyncIterable<readonly Row[]> | Iterable<readonly Row[]>,
): Promise<Filled & { readonly metaRow: Uint8Array }> {
  const database = await openDatabase(path);
  const sum = { rows: 0, bytes: 0 };
  const garbage = new GarbageMeter();
  let writer: BatchWriter | undefined;
  let writing = Promise.resolve();
  try {
    writer = await BatchWriter.open({ path, version: metaRowVersions.inline }, { database });
    // The next batch is received and decoded while this one is written.
    for await (const { rows, bytes } of batchesOf(slices)) {
      await writing;
      for (const [key, value] of rows) writer.put(key, value);
      sum.rows += rows.length;
      sum.bytes += bytes;
      writing = writer.spill();
      writing.catch(() => {});
      garbage.add(bytes);
    }
    await writing;
    await compactRange(database, metaKey, metaKey);
    const metaRow = await writer.commit({ appliedIndex: meta.index, received: meta });
    await syncDirectory(path);
    return { ...sum, metaRow };
  } finally {
    await writing.catch(() => {});
    await writer?.close();
    await database.close();
  }
}

async function* batchesOf(
  slices: AsyncIterable<readonly Row[]> | Iterable<readonly Row[]>,
): AsyncGenerator<{ readonly rows: readonly Row[]; readonly bytes: number }> {
  let batch = { rows: [] as Row[], bytes: 0 };
  for await (const rows of slices) {
    for (const row of rows) {
      batch.rows.push(row);
      batch.bytes += row[0].length + row[1].length;
    }
    if (batch.bytes < batchBytesMax && batch.rows.length < batchRowsMax) continue;
    yield batch;
    batch = { rows: [], bytes: 0 };
  }
  yield batch;
}
