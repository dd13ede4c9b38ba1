/**
 * Writes the rows of a snapshot into a new database, durably. Nobody uses the database before it is whole, so its write logs, which leveldb
 * removes after some megabytes each, need not reach the disk at all: half of what a synced one writes. Tables are synced by leveldb itself, and
 * at the end the rows that are in memory become one.
 *
 * The rows are taken along on the way, as an audit would find them: nobody has to read them back to serve them.
 */
import type { Index } from "../../base/ids.ts";
import { syncDirectory } from "../../host/sync-directory.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { encodeMetaRow, metaKey } from "./meta-row.ts";
import { compactRange, openDatabase } from "./open-database.ts";
import { type PackedRows, RowPacker } from "./packed-rows.ts";
import { damaged, decodeStream, type Row } from "./stream-format.ts";

/** Rows of a received snapshot written at a time: putting them into a batch holds the loop, for some milliseconds. */
const receiveBatchBytes = 256 * 1024;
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
  along.add([[metaKey, encodeMetaRow(meta.index, meta)]]);
  const filled = await fillDatabase(options, slicesOf(chunks, meta.index, along));
  return { ...filled, packed: along.end() };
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

  end(): readonly PackedRows[] | null {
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
export async function fillDatabase(
  { path, meta }: FillOptions,
  slices: AsyncIterable<readonly Row[]> | Iterable<readonly Row[]>,
): Promise<Filled> {
  const database = await openDatabase(path);
  const sum = { rows: 0, bytes: 0 };
  let puts: Array<{ type: "put"; key: Uint8Array; value: Uint8Array }> = [];
  let batchBytes = 0;
  try {
    for await (const rows of slices) {
      for (const [key, value] of rows) {
        puts.push({ type: "put", key, value });
        batchBytes += key.length + value.length;
      }
      sum.rows += rows.length;
      if (batchBytes < receiveBatchBytes) continue;
      sum.bytes += batchBytes;
      await database.batch(puts);
      puts = [];
      batchBytes = 0;
    }
    sum.bytes += batchBytes;
    await database.batch(puts);
    await compactRange(database, metaKey, metaKey);
    await database.put(metaKey, encodeMetaRow(meta.index, meta), { sync: true });
    await syncDirectory(path);
  } finally {
    await database.close();
  }
  return sum;
}
