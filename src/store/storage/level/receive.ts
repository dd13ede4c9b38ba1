/**
 * Writes the rows of a snapshot into a new database, durably. Nobody uses the database before it is whole, so its write logs, which leveldb
 * removes after some megabytes each, need not reach the disk at all: half of what a synced one writes. Tables are synced by leveldb itself, and
 * at the end the rows that are in memory become one.
 *
 * The rows are taken along on the way, as an audit would find them: nobody has to read them back to serve them.
 */
import { GarbageMeter } from "../../../host/garbage-meter.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { BatchWriter } from "./batch-writer.ts";
import { metaKey, metaRowVersions } from "./meta-row.ts";
import { compactRange, openDatabase } from "./open-database.ts";
import { type PackedRows, RowPacker } from "./packed-rows.ts";
import { SortedLoader } from "./sorted-loader.ts";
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
  /** What the database holds, for `LevelOptions.audited`; null if a row could not be packed. */
  readonly packed: readonly PackedRows[] | null;
}

/** See `LevelStorage.receive`. */
export async function receiveSnapshot(
  { path, meta }: FillOptions,
  chunks: AsyncIterable<Uint8Array>,
): Promise<Received> {
  const database = await openDatabase(path);
  const loader = new SortedLoader({ path }, { database });
  const along = new RowsAlong();
  const garbage = new GarbageMeter();
  try {
    for await (const part of decodeStream(chunks)) {
      if (part.type === "rows") garbage.add(along.load(part.rows, loader));
      else if (part.appliedIndex !== meta.index)
        throw damaged(`applied index is ${part.appliedIndex}, expected ${meta.index}`);
      if (loader.isFull) await loader.spill();
    }
    return along.end(await loader.commit({ appliedIndex: meta.index, received: meta }));
  } finally {
    await loader.close();
    await database.close();
  }
}

/** Checks the order of the rows that pass, and counts and packs them. */
class RowsAlong {
  readonly #packer = new RowPacker();
  readonly #packed: Array<PackedRows | null> = [];
  #rows = 0;
  #bytes = 0;
  #last: Uint8Array = new Uint8Array(0);

  /** Returns the bytes of the rows. Throws LevelError `level.stream-damaged`. */
  load(rows: readonly Row[], loader: SortedLoader): number {
    const before = this.#bytes;
    for (const [key, value] of rows) {
      if (Buffer.compare(this.#last, key) >= 0) throw damaged("the rows are not in key order");
      this.#last = key;
      this.#packer.add(key, 0, loader.put(key, value));
      this.#bytes += key.length + value.length;
      if (++this.#rows % packedRowsMax === 0) this.#packed.push(this.#packer.take());
    }
    return this.#bytes - before;
  }

  end(metaRow: Uint8Array): Received {
    this.#packed.push(this.#packer.take());
    this.#packer.add(metaKey, 0, metaRow);
    this.#packed.push(this.#packer.take());
    const packed = this.#packed.every((rows) => rows !== null) ? this.#packed : null;
    return { rows: this.#rows, bytes: this.#bytes, packed };
  }
}

/** See `LevelStorage.fill`. */
export async function fillDatabase(
  { path, meta }: FillOptions,
  slices: Iterable<readonly Row[]>,
): Promise<Filled> {
  const database = await openDatabase(path);
  const sum = { rows: 0, bytes: 0 };
  const garbage = new GarbageMeter();
  let writer: BatchWriter | undefined;
  let writing = Promise.resolve();
  try {
    writer = await BatchWriter.open({ path, version: metaRowVersions.inline }, { database });
    // The next batch is read while this one is written.
    for (const { rows, bytes } of batchesOf(slices)) {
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
    await writer.commit({ appliedIndex: meta.index, received: meta });
    await syncDirectory(path);
    return sum;
  } finally {
    await writing.catch(() => {});
    await writer?.close();
    await database.close();
  }
}

function* batchesOf(
  slices: Iterable<readonly Row[]>,
): Generator<{ readonly rows: readonly Row[]; readonly bytes: number }> {
  let batch = { rows: [] as Row[], bytes: 0 };
  for (const rows of slices) {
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
