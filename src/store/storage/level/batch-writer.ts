/**
 * Writes atomic batches: small rows into LevelDB, large ones into value files with a pointer in LevelDB. The order that makes a
 * crash harmless at any point:
 *
 *     append the values -> sync them -> write and sync the batch -> remove the files that it dropped
 */
import { readdir } from "node:fs/promises";
import { assert } from "../../../base/assert.ts";
import { toLatin1 } from "../../../base/bytes.ts";
import { RowScan } from "../../state/mvcc/row-scan.ts";
import { revisionKeyBytes, Table } from "../../state/tables.ts";
import { AscendingRows } from "./ascending-rows.ts";
import { encodeMetaRow, type MetaRow, metaKey, metaRowVersions } from "./meta-row.ts";
import { type Database, ReusedBatch } from "./open-database.ts";
import { realValueDisk, ValueAppender, type ValueDisk } from "./values/appender.ts";
import { FileTable } from "./values/file-table.ts";
import * as format from "./values/format.ts";
import { scanBytes, ValueReader } from "./values/reader.ts";
import { RetiredFiles } from "./values/retired-files.ts";

export interface BatchWriterOptions {
  readonly path: string;
  /** A value file of this size takes no more records. 32 MiB unless given. */
  readonly valueFileBytes?: number | undefined;
  /** Whether to verify all value files first. True unless given. */
  readonly auditsValues?: boolean | undefined;
}

export interface BatchWriterModules {
  readonly database: Database;
  readonly valueDisk?: ValueDisk | undefined;
}

/** One batch is filled and written at a time. After a failure, only `close` may be called. */
export class BatchWriter {
  readonly reader: ValueReader;
  readonly retired: RetiredFiles;
  readonly table: FileTable;
  readonly #path: string;
  readonly #database: Database;
  readonly #disk: ValueDisk;
  readonly #batch: ReusedBatch;
  readonly #appender: ValueAppender;
  readonly #scan = new RowScan();
  /** Records that are not appended yet, by file. */
  readonly #records = new Map<number, Uint8Array[]>();
  /** The pointers that this batch has set for new history. */
  #newPointers = new AscendingRows({ keyBytes: revisionKeyBytes });
  /** The other pointers that it has set or removed, by key in latin1. These are always the later ones. */
  readonly #pointers = new Map<string, Uint8Array | null>();
  /** No higher key has a pointer, so new history needs no lookup. */
  #highestKey: Uint8Array | null = null;
  #hasReleased = false;
  /** The file that is being emptied. */
  #moving: { readonly file: format.ValueFile; readonly scratch: Buffer; offset: number } | null = null;

  /** Removes value files that the database does not list. Throws LevelError `level.damaged` before it removes any. */
  static async open(
    options: BatchWriterOptions & { readonly version: number },
    modules: BatchWriterModules,
  ): Promise<BatchWriter> {
    const { database } = modules;
    const rows =
      options.version === metaRowVersions.inline ? [] : await database.iterator(format.fileRowRange).all();
    const files = rows.map(([key, row]) => format.decodeFileRow(key, row));
    const writer = new BatchWriter({ ...options, files }, modules);
    try {
      if (options.auditsValues !== false) await writer.reader.audit(files);
      if (files.length > 0) {
        const last = { lt: Buffer.from([Table.revision + 1]), reverse: true, limit: 1 };
        writer.#highestKey = (await database.keys(last).all())[0] ?? null;
      }
      const listed = new Set(files.map((file) => file.number));
      const found = (await readdir(options.path)).flatMap((name) => format.fileNumber(name) ?? []);
      await writer.retired.retire(found.filter((number) => !listed.has(number)));
      return writer;
    } catch (error) {
      await writer.close();
      throw error;
    }
  }

  private constructor(
    options: BatchWriterOptions & { readonly files: readonly format.ValueFile[] },
    { database, valueDisk: disk = realValueDisk }: BatchWriterModules,
  ) {
    const { path: directory, files, valueFileBytes: fileBytes = 32 * 1024 * 1024 } = options;
    this.#path = directory;
    this.#database = database;
    this.#disk = disk;
    this.#batch = new ReusedBatch(database);
    this.#appender = new ValueAppender({ directory }, { disk });
    this.table = new FileTable({ fileBytes, files });
    this.reader = new ValueReader({ directory });
    this.retired = new RetiredFiles({ directory }, { disk, reader: this.reader });
  }

  /** Whether `move` has work to do. */
  get canMove(): boolean {
    return (this.#moving?.file.live ?? 0) > 0 || this.table.sparsest(false) !== null;
  }

  /** The value must not change until the batch is written. The key is copied. */
  put(key: Uint8Array, value: Uint8Array): void {
    let row = value;
    if (format.canPoint(key)) {
      const isNew = this.#release(key);
      const pointer = format.pointerFor(value, this.#scan);
      if (pointer !== null) {
        if (isNew) this.#highestKey = Buffer.from(key);
        row = this.#place(key, pointer, [format.recordHead(key, value), value]);
      }
    }
    this.#batch.put(key, row);
  }

  del(key: Uint8Array): void {
    if (format.canPoint(key)) this.#release(key);
    this.#batch.del(key);
  }

  /** Scans about `bytes` of sparse files, and moves their live records to the newest file as part of this batch. */
  async move(bytes: number): Promise<void> {
    for (let left = bytes; left > 0; ) {
      if (this.#moving === null || this.#moving.file.live === 0) {
        const file = this.table.sparsest(this.#hasReleased);
        const scratch = this.#moving?.scratch;
        this.#moving = file && { file, offset: 0, scratch: scratch ?? Buffer.allocUnsafeSlow(scanBytes) };
      }
      const moving = this.#moving;
      if (moving === null) return;
      assert(
        moving.offset < moving.file.length,
        "a value file must have no live bytes after its last record",
      );
      // The file may have records in this batch.
      await this.#append();
      for (const record of await this.reader.scan(moving.file, moving.offset, moving.scratch)) {
        this.#moveRecord(record, moving.file.number, moving.offset);
        moving.offset += record.length;
        left -= record.length;
      }
      // The records are views into the scratch buffer.
      await this.#append();
    }
  }

  /** Writes the batch durably, together with the meta row, which it returns. */
  async commit(meta: Omit<MetaRow, "version">): Promise<Uint8Array> {
    await this.#append();
    const dropped = this.#putFileRows();
    const version = this.table.isEmpty ? metaRowVersions.inline : metaRowVersions.valueFiles;
    const row = encodeMetaRow({ ...meta, version });
    this.#batch.put(metaKey, row);
    // An open descriptor would keep the blocks of a removed file.
    if (!this.table.hasActive) await this.#appender.seal();
    await this.#appender.sync();
    await this.#write({ sync: true });
    if (dropped.length === 0) return row;
    // LevelDB does not sync the name of a new log file, and the batch may be in one.
    await this.#disk.syncDirectory(this.#path);
    await this.retired.retire(dropped);
    return row;
  }

  /** Writes the batch without a sync. Only for a database that is discarded if a crash precedes its first `commit`. */
  async spill(): Promise<void> {
    await this.#append();
    await this.#write({ sync: false });
  }

  async close(): Promise<void> {
    this.retired.close();
    this.reader.close();
    await this.#appender.close();
  }

  #moveRecord(record: Buffer, file: number, offset: number): void {
    const key = format.recordKey(record);
    const row = this.#pointerOf(key);
    if (row === null) return;
    const pointer = format.readPointer(row);
    if (pointer.file !== file || pointer.offset !== offset) return;
    this.reader.verify(record, file, offset);
    this.table.release(pointer);
    this.#batch.put(key, this.#place(key, Buffer.from(row), [record]));
  }

  /** Queues the parts of a record, and writes its position into `pointer`. */
  #place(key: Uint8Array, pointer: Buffer, parts: readonly Uint8Array[]): Buffer {
    const position = this.table.allocate(parts.reduce((sum, part) => sum + part.length, 0));
    format.writePointer(pointer, position);
    const queued = this.#records.get(position.file);
    if (queued === undefined) this.#records.set(position.file, [...parts]);
    else queued.push(...parts);
    this.#setPointer(key, pointer);
    return pointer;
  }

  /** Releases the record that the key points to, if any. Returns true if the key is above all keys with a pointer. */
  #release(key: Uint8Array): boolean {
    if (this.#highestKey === null || isAbove(key, this.#highestKey)) return true;
    const row = this.#pointerOf(key);
    if (row === null) return false;
    this.table.release(format.readPointer(row));
    this.#setPointer(key, null);
    this.#hasReleased = true;
    return false;
  }

  #setPointer(key: Uint8Array, pointer: Uint8Array | null): void {
    if (!this.#newPointers.add(key, pointer)) this.#pointers.set(toLatin1(key), pointer);
  }

  #pointerOf(key: Uint8Array): Uint8Array | null {
    const name = toLatin1(key);
    const own = this.#pointers.has(name) ? this.#pointers.get(name) : this.#newPointers.get(key);
    if (own !== undefined) return own;
    const row = this.#database.getSync(key);
    return row !== undefined && format.isPointer(key, row) ? row : null;
  }

  /** Returns the numbers of the files that this batch drops. */
  #putFileRows(): number[] {
    const dropped: number[] = [];
    for (const file of this.table.takeChanged()) {
      const key = format.fileRowKey(file.number);
      if (file.live > 0) this.#batch.put(key, format.encodeFileRow(file));
      else {
        this.#batch.del(key);
        dropped.push(file.number);
      }
    }
    if (this.table.isEmpty) this.#highestKey = null;
    if (this.#moving?.file.live === 0) this.#moving = null;
    return dropped;
  }

  async #append(): Promise<void> {
    for (const [file, buffers] of this.#records) await this.#appender.append(file, buffers);
    this.#records.clear();
  }

  async #write(options: { readonly sync: boolean }): Promise<void> {
    await this.#batch.write(options);
    this.#newPointers = new AscendingRows({ keyBytes: revisionKeyBytes });
    this.#pointers.clear();
    this.#hasReleased = false;
  }
}

/** Cheaper than a call to `Buffer.compare` for keys this short. */
function isAbove(key: Uint8Array, other: Uint8Array): boolean {
  const length = Math.min(key.length, other.length);
  for (let at = 0; at < length; at++) if (key[at] !== other[at]) return key[at]! > other[at]!;
  return key.length > other.length;
}
