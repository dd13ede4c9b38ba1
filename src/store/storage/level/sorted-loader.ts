/**
 * Fills a new database with rows in key order. No row replaces another, so unlike BatchWriter it tracks no pointers and keeps no
 * reference to a row: it copies each into one of two reused batches, while the other one is being written. Rows that waited for
 * their write would reach V8's old generation, and cause a full collection every 10 MB.
 */
import { crc32c } from "../../../host/crc32c.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { RowScan } from "../../state/mvcc/row-scan.ts";
import { ByteWriter } from "../codec/byte-writer.ts";
import { encodeMetaRow, type MetaRow, metaKey, metaRowVersions } from "./meta-row.ts";
import { compactRange, type Database, ReusedBatch } from "./open-database.ts";
import { realValueDisk, ValueAppender } from "./values/appender.ts";
import { FileTable } from "./values/file-table.ts";
import * as format from "./values/format.ts";

const batchBytes = 1024 * 1024;
const valueFileBytes = 32 * 1024 * 1024;

class Batch {
  readonly rows: ReusedBatch;
  readonly records: ByteWriter = new ByteWriter(batchBytes);
  /** Where in `records` each value file begins. */
  starts: { readonly file: number; readonly at: number }[] = [];
  bytes = 0;

  constructor(database: Database) {
    this.rows = new ReusedBatch(database);
  }
}

/** Nothing is durable before `commit`. After a failure, only `close` may be called. */
export class SortedLoader {
  readonly #path: string;
  readonly #database: Database;
  readonly #appender: ValueAppender;
  readonly #files = new FileTable({ fileBytes: valueFileBytes, files: [] });
  readonly #scan = new RowScan();
  #filling: Batch;
  #spare: Batch;
  #writing: Promise<void> = Promise.resolve();

  constructor({ path }: { readonly path: string }, { database }: { readonly database: Database }) {
    this.#path = path;
    this.#database = database;
    this.#appender = new ValueAppender({ directory: path }, { disk: realValueDisk });
    this.#filling = new Batch(database);
    this.#spare = new Batch(database);
  }

  get isFull(): boolean {
    return this.#filling.bytes >= batchBytes;
  }

  /** The key must be above all earlier ones. Returns what LevelDB holds for it: the value, or a pointer. */
  put(key: Uint8Array, value: Uint8Array): Uint8Array {
    const pointer = format.canPoint(key) ? format.pointerFor(value, this.#scan) : null;
    if (pointer !== null) format.writePointer(pointer, this.#addRecord(key, value));
    this.#filling.rows.put(key, pointer ?? value);
    this.#filling.bytes += key.length + value.length;
    return pointer ?? value;
  }

  /** Waits for the previous batch, and starts to write this one. */
  async spill(): Promise<void> {
    await this.#writing;
    [this.#filling, this.#spare] = [this.#spare, this.#filling];
    this.#writing = this.#write(this.#spare);
    this.#writing.catch(() => {});
  }

  /** Makes all rows durable, and then the meta row, which it returns. */
  async commit(meta: Omit<MetaRow, "version">): Promise<Uint8Array> {
    await this.spill();
    await this.#writing;
    await this.#appender.sync();
    // LevelDB syncs tables, but not the write logs that it has left behind.
    await compactRange(this.#database, metaKey, metaKey);
    const { rows } = this.#filling;
    for (const file of this.#files.takeChanged())
      rows.put(format.fileRowKey(file.number), format.encodeFileRow(file));
    const version = this.#files.isEmpty ? metaRowVersions.inline : metaRowVersions.valueFiles;
    const row = encodeMetaRow({ ...meta, version });
    rows.put(metaKey, row);
    await rows.write({ sync: true });
    await syncDirectory(this.#path);
    return row;
  }

  async close(): Promise<void> {
    await this.#writing.catch(() => {});
    await this.#appender.close();
  }

  /** values/format.ts has the layout. */
  #addRecord(key: Uint8Array, value: Uint8Array): format.Pointer {
    const { records, starts } = this.#filling;
    const at = records.length;
    records.u32(0).u32(value.length).u8(key.length).raw(key).raw(value);
    records.patchU32(at, crc32c(0, records.bytesSoFar, at + 4, records.length));
    const position = this.#files.allocate(records.length - at);
    if (starts.at(-1)?.file !== position.file) starts.push({ file: position.file, at });
    return position;
  }

  async #write(batch: Batch): Promise<void> {
    const { records, starts, rows } = batch;
    for (const [i, { file, at }] of starts.entries())
      await this.#appender.append(file, [records.view(at, starts[i + 1]?.at)]);
    await rows.write({ sync: false });
    records.reset();
    batch.starts = [];
    batch.bytes = 0;
  }
}
