/**
 * The rows of the store on disk, in level. Reads are synchronous and see what was written a moment ago; writes are queued
 * and go down in large batches, each together with the index of the last entry in it. Place in the map: host/, driven by
 * agent/member.
 *
 * The write-ahead log is the durability, so a batch may be late; it is synced all the same. leveldb, when it begins a new
 * log file, closes the old one without a sync: after a power cut unsynced batches could be lost while newer ones, and
 * their applied index, are there, and no replay would notice the hole. Synced batches leave no hole. One is written per
 * `batchIntervalMs` or `batchBytes`, which keeps them out of the way of the write-ahead log.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { equalBytes } from "../../base/bytes.ts";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { Index } from "../../base/ids.ts";
import type { Logger } from "../../base/ports.ts";
import type { Steps } from "../../base/steps.ts";
import { syncDirectory } from "../../host/sync-directory.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import type { StoreRecords, StoreWrite } from "../../store/storage.ts";
import { StorageError } from "../wal/errors.ts";
import { BatchWriter, type BatchWriterOptions } from "./batch-writer.ts";
import { LevelError } from "./errors.ts";
import { firstRow, mergedRows } from "./merged-rows.ts";
import { decodeMetaRow, isSupported, metaKey, metaRowVersions, storeRange } from "./meta-row.ts";
import { compactRange, type Database, openDatabase, openFailed } from "./open-database.ts";
import { Overlay } from "./overlay.ts";
import type { PackedRows } from "./packed-rows.ts";
import { type Filled, fillDatabase, type Received, receiveSnapshot } from "./receive.ts";
import { type Row, StreamEncoder } from "./stream-format.ts";
import type { ValueDisk } from "./values/appender.ts";
import { isPointer } from "./values/format.ts";
import { LevelView, type Pinned } from "./view.ts";

export interface LevelOptions extends BatchWriterOptions {
  /** Directory of the database; made if it does not exist. */
  readonly path: string;
  /** Above this much memory in queued rows `drained()` waits. 8 MiB unless given. */
  readonly pendingBytesMax?: number;
  /** What an audit has found in the files a moment ago, or `receive` has written to them. */
  readonly audited?: readonly PackedRows[] | null;
}

export interface LevelModules {
  readonly logger: Logger;
  /** Runs the synchronous write of each batch, and may measure it. */
  readonly timed?: (write: () => Promise<void>) => Promise<void>;
  /** Resolves when the disk has room for a batch of so many bytes: level cannot go on after a write without room. */
  readonly room?: (bytes: number) => Promise<void>;
  /**
   * Rows could not be read, or a batch not be written while nobody waited for it: the member must stop, at once. Who reads, or
   * writes next, gets the same error.
   */
  readonly failed?: (error: LevelError | StorageError) => void;
  /** While true, values are not moved out of sparse files: moving needs disk space before it frees any. */
  readonly diskIsLow?: () => boolean;
  readonly valueDisk?: ValueDisk;
}

/** Rows read from level at a time, and about the size of one chunk of a snapshot stream. */
const sliceRows = 512;
/** Pause between two batches. A write to the log that meets a batch's sync waits for it, so batches are rare. */
const batchIntervalMs = 1000;
/** The pause while values are moved out of sparse files. */
const moveIntervalMs = 100;
/** Queued rows of this size end the pause. */
const batchBytes = 2 * 1024 * 1024;
/** Bytes of sparse value files that one batch scans. A large batch scans more, so that reclaiming keeps up with writing. */
const moveBytes = { min: 2 * 1024 * 1024, max: 16 * 1024 * 1024, perByteWritten: 2 };
/** So long rows are put into a batch before the loop gets its turn: fewer than come in per turn under load must not be taken. */
const batchTurnMs = 1;
const sliceBytes = 128 * 1024;

export class LevelStorage implements StoreRecords {
  readonly path: string;
  readonly #database: Database;
  readonly #writer: BatchWriter;
  readonly #logger: Logger;
  readonly #diskIsLow: () => boolean;
  readonly #timed: (write: () => Promise<void>) => Promise<void>;
  readonly #room: (bytes: number) => Promise<void>;
  readonly #failed: (error: LevelError | StorageError) => void;
  readonly #pendingBytesMax: number;
  readonly #overlay = new Overlay();
  #audited: readonly PackedRows[] | null;
  #received: SnapshotMeta | null;
  #appliedIndex: Index;
  /** How many batches were handed over, and how many of them are in level. */
  #taken = 0;
  #written = 0;
  #pumping: Promise<void> | null = null;
  #failure: StorageError | null = null;
  #closing = false;
  /** Ends the pause between two batches. */
  #hurry = signal();
  /** Fires when a batch has been written, or has failed. */
  #drained = signal();

  /** Throws LevelError: locked by another process, damaged, or of a newer release. */
  static async open(options: LevelOptions, modules: LevelModules): Promise<LevelStorage> {
    const { path } = options;
    const database = await openDatabase(path);
    try {
      const row = database.getSync(metaKey);
      const meta = row
        ? decodeMetaRow(row)
        : { version: metaRowVersions.inline, appliedIndex: Index(0), received: null };
      if (!isSupported(meta.version)) {
        throw new LevelError(
          `${path} has format version ${meta.version}, but this release supports versions up to ${metaRowVersions.valueFiles}; use a newer release`,
          { code: "level.version", path, version: meta.version },
        );
      }
      const writer = await BatchWriter.open(
        { ...options, version: meta.version },
        { database, valueDisk: modules.valueDisk },
      );
      return new LevelStorage(options, { ...modules, database, writer, meta });
    } catch (error) {
      await database.close();
      throw error instanceof LevelError ? error : openFailed(path, error);
    }
  }

  private constructor(
    options: LevelOptions,
    modules: LevelModules & {
      readonly database: Database;
      readonly writer: BatchWriter;
      readonly meta: { readonly appliedIndex: Index; readonly received: SnapshotMeta | null };
    },
  ) {
    this.path = options.path;
    this.#pendingBytesMax = options.pendingBytesMax ?? 8 * 1024 * 1024;
    this.#audited = options.audited ?? null;
    this.#database = modules.database;
    this.#writer = modules.writer;
    this.#logger = modules.logger;
    this.#diskIsLow = modules.diskIsLow ?? (() => false);
    this.#timed = modules.timed ?? ((write) => write());
    this.#room = modules.room ?? (() => Promise.resolve());
    this.#failed = modules.failed ?? (() => {});
    this.#received = modules.meta.received;
    this.#appliedIndex = modules.meta.appliedIndex;
  }

  /** Of the last batch handed to `write`; after opening, of the last batch in the database. */
  get appliedIndex(): Index {
    return this.#appliedIndex;
  }

  /**
   * With what these rows were received from another member, if they were. After a crash between installing them and
   * `Wal.recordSnapshot` this is newer than the log's snapshot, and has to be recorded before raft starts.
   */
  get received(): SnapshotMeta | null {
    return this.#received;
  }

  /** Memory held by rows that are not in level yet. */
  get pendingBytes(): number {
    return this.#overlay.bytes;
  }

  /** The row's value, also if its batch is still on its way to level. Do not change the bytes. Throws LevelError `level.read-failed`. */
  get(key: Uint8Array): Uint8Array | undefined {
    const pending = this.#overlay.get(key);
    if (pending !== undefined) return pending.type === "put" ? pending.value : undefined;
    try {
      const row = this.#database.getSync(key);
      return row !== undefined && isPointer(key, row) ? this.#writer.reader.get(key, row) : row;
    } catch (error) {
      throw this.#readFailed(error);
    }
  }

  /**
   * Queues a batch, which is atomic with its applied index; keys and values must not change any more. Never waits: who
   * writes much awaits `drained()` between batches. Throws StorageError once level has refused a batch.
   */
  write(batch: readonly StoreWrite[], appliedIndex: Index): void {
    if (this.#failure) throw this.#failure;
    this.#audited = null;
    this.#overlay.add(batch);
    this.#appliedIndex = appliedIndex;
    this.#taken++;
    if (this.#overlay.queuedBytes >= batchBytes) this.#hurry.resolve();
    this.#pumping ??= this.#pump();
  }

  /** Resolves when the queued rows take less than `pendingBytesMax`. Throws StorageError. */
  async drained(): Promise<void> {
    while (this.#failure === null && this.#overlay.bytes > this.#pendingBytesMax) {
      this.#hurry.resolve();
      await this.#drained.promise;
    }
    if (this.#failure) throw this.#failure;
  }

  /** Waits until all that was written so far is durable. Returns its applied index. Throws StorageError. */
  async flush(): Promise<Index> {
    const index = this.#appliedIndex;
    await this.#settle();
    try {
      await syncDirectory(this.path);
    } catch (cause) {
      throw this.#fail(cause);
    }
    return index;
  }

  /**
   * What `rows` gives, without the values of changes (packed-rows.ts) and without reading again what the audit has read. Once, and only
   * before anything was written; else null.
   */
  takeBriefRows(): Iterable<Row[]> | null {
    const tables = this.#audited;
    this.#audited = null;
    if (tables === null) return null;
    // Every batch has the meta row: if that is the same, level has taken the same batches from its write log as the audit.
    const [first] = firstRow(tables);
    const meta = this.#database.getSync(metaKey);
    if (first && meta && equalBytes(first[0], metaKey) && equalBytes(first[1], meta))
      return mergedRows(tables, sliceRows);
    this.#logger.warn(
      { path: this.path },
      "database state differs from the integrity check; reading it again",
    );
    return null;
  }

  /** All rows of the store in key order, in slices; as of now, whatever is written meanwhile. */
  async *rows(): AsyncGenerator<Row[]> {
    const { pinned } = await this.#pin();
    try {
      yield* this.#slices(pinned);
    } finally {
      await pinned.release();
    }
  }

  /**
   * The rows as a stream, as of one applied index, while writes go on. Resolves once the view is fixed. The stream has to
   * be read to its end or returned, otherwise level keeps the old rows.
   */
  async snapshotChunks(): Promise<{ appliedIndex: Index; chunks: AsyncGenerator<Uint8Array> }> {
    const { appliedIndex, pinned } = await this.#pin();
    const chunks = this.#encode(appliedIndex, pinned);
    // A generator that is returned before its first step skips its `finally`, which would keep value files forever.
    await chunks.next();
    return { appliedIndex, chunks };
  }

  /** The rows as of one applied index, to be read again and again. To be closed. */
  async view(): Promise<LevelView> {
    const { appliedIndex, pinned } = await this.#pin();
    const readFailed = (cause: unknown): unknown => this.#readFailed(cause);
    return new LevelView(
      { appliedIndex },
      { database: this.#database, pinned, values: this.#writer.reader, readFailed },
    );
  }

  /**
   * Rewrites value files that have dead records and merges LevelDB's tables, which frees the space of deleted rows. Not to be called
   * without room on the disk: level takes no more writes after a merge that found none, and does not say so here.
   */
  async compactFiles(): Promise<void> {
    await this.#settle();
    const { table } = this.#writer;
    table.defragment();
    while (table.isDefragmenting && !this.#diskIsLow()) {
      this.write([], this.#appliedIndex);
      await this.#settle();
    }
    await compactRange(this.#database, metaKey, storeRange.lt);
  }

  async #pin(): Promise<{ appliedIndex: Index; pinned: Pinned }> {
    await this.#settle();
    // Batches may go on; a snapshot falls between two of them, and its own meta row says which.
    const snapshot = this.#database.snapshot();
    const row = this.#database.getSync(metaKey, { snapshot });
    const unpin = this.#writer.retired.pin();
    const release = (): Promise<void> => snapshot.close().finally(unpin);
    return { appliedIndex: row ? decodeMetaRow(row).appliedIndex : Index(0), pinned: { snapshot, release } };
  }

  /**
   * Writes a received stream into the new database at `path`, durably, together with `meta`. Throws LevelError for a
   * stream that is damaged or stands at another index; `path` is then rubbish, to be removed by the caller.
   */
  static receive(
    options: { readonly path: string; readonly meta: SnapshotMeta },
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<Received> {
    return receiveSnapshot(options, chunks);
  }

  /** The same with rows from elsewhere, in any order. */
  static fill(
    options: { readonly path: string; readonly meta: SnapshotMeta },
    slices: Iterable<readonly Row[]>,
  ): Promise<Filled> {
    return fillDatabase(options, slices);
  }

  /** Writes what is queued, makes it durable and closes. */
  async close(): Promise<void> {
    this.#closing = true;
    try {
      if (!this.#failure) await this.flush();
    } finally {
      this.#failure ??= new StorageError(`${this.path} is closed`, {
        code: "storage.closed",
        path: this.path,
      });
      this.#hurry.resolve();
      await this.#pumping;
      await this.#writer.close();
      await this.#database.close();
    }
  }

  /** Resolves when every batch handed over so far is in level. */
  async #settle(): Promise<void> {
    const goal = this.#taken;
    while (this.#failure === null && this.#written < goal) {
      this.#hurry.resolve();
      await this.#drained.promise;
    }
    if (this.#failure) throw this.#failure;
  }

  /** Writes what is queued, in one batch, until nothing is. Rows that come meanwhile form the next batch. */
  async #pump(): Promise<void> {
    // The rest of this turn of the loop joins the first batch.
    await Promise.resolve();
    try {
      while (this.#failure === null && (this.#written < this.#taken || this.#moves)) {
        // `room` allows for twice the bytes and a few megabytes, which covers the values that the batch moves.
        await this.#room(this.#overlay.bytes);
        const wanted = Math.max(moveBytes.min, moveBytes.perByteWritten * this.#overlay.bytes);
        const toMove = this.#moves ? Math.min(moveBytes.max, wanted) : 0;
        const upTo = this.#taken;
        await this.#writeBatch(this.#overlay.take(this.#writer), this.#appliedIndex, toMove);
        this.#overlay.done();
        this.#written = upTo;
        this.#wakeDrained();
        await this.#pause();
      }
    } catch (cause) {
      const error = this.#fail(cause);
      // Who closes hears of it from `close`.
      if (!this.#closing) this.#failed(error);
    } finally {
      this.#pumping = null;
    }
  }

  get #moves(): boolean {
    return !this.#closing && this.#writer.canMove && !this.#diskIsLow();
  }

  /** Lets rows gather for the next batch, until somebody waits for them. */
  async #pause(): Promise<void> {
    const timer = setTimeout(() => this.#hurry.resolve(), this.#moves ? moveIntervalMs : batchIntervalMs);
    await this.#hurry.promise;
    clearTimeout(timer);
    this.#hurry = signal();
  }

  /** One atomic batch, handed to level in slices so that a large one does not hold the loop. */
  async #writeBatch(filling: Steps<void>, appliedIndex: Index, toMove: number): Promise<void> {
    const batch = this.#writer;
    let end = performance.now() + batchTurnMs;
    while (!filling.next().done) {
      if (performance.now() < end) continue;
      await nextTurn();
      end = performance.now() + batchTurnMs;
    }
    await batch.move(toMove);
    await this.#timed(async () => void (await batch.commit({ appliedIndex, received: this.#received })));
  }

  #wakeDrained(): void {
    this.#drained.resolve();
    this.#drained = signal();
  }

  #fail(cause: unknown): StorageError {
    this.#failure ??= new StorageError(
      `cannot write ${this.path}; the member is stopping. Check the disk and restart the member`,
      { code: "storage.write-failed", path: this.path },
      { cause },
    );
    this.#logger.error({ path: this.path, error: cause }, "database write failed");
    this.#wakeDrained();
    return this.#failure;
  }

  /** What a reader gets for `cause`. Damage, or a disk that refuses, is the end of this database; a closed one is not. */
  #readFailed(cause: unknown): unknown {
    const code = errnoOf(cause);
    // A synchronous read has no code for what the disk refuses, only leveldb's words.
    const isRefused = code === "LEVEL_IO_ERROR" || /^IO error: /.test(messageOf(cause));
    const isDamaged =
      code === "LEVEL_CORRUPTION" || (cause instanceof LevelError && cause.code === "level.damaged");
    if (!isDamaged && !isRefused) return cause;
    const error = new LevelError(
      `cannot read ${this.path}: ${messageOf(cause)}. The member is stopping and will rebuild damaged data on its next start`,
      { code: "level.read-failed", path: this.path },
      { cause },
    );
    this.#logger.error({ path: this.path, error: messageOf(cause) }, "database read failed");
    this.#failed(error);
    return error;
  }

  /** The first chunk is empty, and `snapshotChunks` takes it. */
  async *#encode(appliedIndex: Index, pinned: Pinned): AsyncGenerator<Uint8Array> {
    try {
      yield new Uint8Array(0);
      const encoder = new StreamEncoder();
      yield encoder.head(appliedIndex);
      for await (const rows of this.#slices(pinned)) yield encoder.rows(rows);
      yield encoder.end();
    } finally {
      await pinned.release();
    }
  }

  async *#slices({ snapshot }: Pinned): AsyncGenerator<Row[]> {
    const iterator = this.#database.iterator({
      ...storeRange,
      snapshot,
      highWaterMarkBytes: sliceBytes,
    });
    const next = (): Promise<Row[]> => {
      const rows = iterator.nextv(sliceRows);
      // Who ends early never awaits what was on its way.
      rows.catch(() => {});
      return rows;
    };
    try {
      // While the caller looks at some rows, a thread of level's reads the next.
      for (let coming = next(); ; ) {
        const rows = await coming;
        if (rows.length === 0) return;
        coming = next();
        yield* this.#writer.reader.resolve(rows);
      }
    } catch (error) {
      throw this.#readFailed(error);
    } finally {
      await iterator.close();
    }
  }
}

function signal(): PromiseWithResolvers<void> {
  return Promise.withResolvers<void>();
}
