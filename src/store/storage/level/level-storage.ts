/**
 * The rows of the store on disk, in level. Reads are synchronous and see what was written a moment ago; writes are queued
 * and go down in large batches, each together with the index of the last entry in it. Place in the map: host/, driven by
 * agent/member.
 *
 * The write-ahead log is the durability, so a batch may be late; it is synced all the same. leveldb, when it begins a new
 * log file, closes the old one without a sync: after a power cut unsynced batches could be lost while newer ones, and
 * their applied index, are there, and no replay would notice the hole. Synced batches leave no hole. One is written per
 * `batchIntervalMs` or `batchBytes`, which keeps them out of the way of the write-ahead log.
 *
 * On a full disk the rows stay queued. LevelDB accepts no write after a failed one, or after a failed compaction, but still serves
 * reads. It is therefore reopened only once there is space, and then gets the same batch again.
 */

import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import { equalBytes } from "../../../base/bytes.ts";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { Index } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports.ts";
import type { Steps } from "../../../base/steps.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { KvError } from "../../state/errors.ts";
import type { StoreRecords, StoreWrite } from "../../state/storage.ts";
import { diskFull } from "../../state/wire/status.ts";
import { isNoSpace } from "../no-space.ts";
import { StorageError } from "../wal/errors.ts";
import type { BatchWriter, BatchWriterOptions } from "./batch-writer.ts";
import { LevelError } from "./errors.ts";
import { firstRow, mergedRows } from "./merged-rows.ts";
import { decodeMetaRow, metaKey, storeRange } from "./meta-row.ts";
import { compactRange, type Database } from "./open-database.ts";
import { type OpenFiles, openFiles } from "./open-files.ts";
import { Overlay } from "./overlay.ts";
import type { PackedRows } from "./packed-rows.ts";
import { type Filled, fillDatabase, type Received, receiveSnapshot } from "./receive.ts";
import type { Row } from "./stream-format.ts";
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
  /** Resolves when the disk has space for a batch of so many bytes. Calls `waiting` first if it has none now. */
  readonly room?: (bytes: () => number, waiting: () => void) => Promise<void>;
  /** Called when a write has failed for lack of space, before `room` is asked again. */
  readonly outOfSpace?: () => void;
  /** For installing a received database: see `LogRoom.full`. Without it, a full disk fails the installation. */
  readonly full?: (bytes: number) => Promise<void>;
  /**
   * Rows could not be read, or a batch not be written while nobody waited for it: the member must stop, at once. Who reads, or
   * writes next, gets the same error.
   */
  readonly failed?: (error: LevelError | StorageError) => void;
  /** While true, values are not moved out of sparse files: moving needs disk space before it frees any. */
  readonly diskIsLow?: () => boolean;
  readonly valueDisk?: ValueDisk;
}

/** Rows of an audit that are loaded at a time. */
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
/** Between attempts, because the space can be gone again when LevelDB needs it. */
const reopenPauseMs = 500;
/** `peek` allocates only for larger values. */
const scratchBytes = 64 * 1024;

export class LevelStorage implements StoreRecords {
  readonly path: string;
  #database: Database;
  #writer: BatchWriter;
  readonly #openAgain: () => Promise<OpenFiles>;
  readonly #logger: Logger;
  readonly #diskIsLow: () => boolean;
  readonly #timed: (write: () => Promise<void>) => Promise<void>;
  readonly #room: NonNullable<LevelModules["room"]>;
  readonly #outOfSpace: () => void;
  readonly #failed: (error: LevelError | StorageError) => void;
  readonly #pendingBytesMax: number;
  readonly #overlay = new Overlay();
  #scratch: Buffer | undefined;
  #audited: readonly PackedRows[] | null;
  #received: SnapshotMeta | null;
  #appliedIndex: Index;
  /** How many batches were handed over, and how many of them are in level. */
  #taken = 0;
  #written = 0;
  #pumping: Promise<void> | null = null;
  #failure: StorageError | null = null;
  #closing = false;
  /** Ends the wait for disk space when the storage is closed. */
  #stopWaiting: () => void = () => {};
  #needsSpace = false;
  /** Set while LevelDB is closed after a failed write. */
  #reopened: PromiseWithResolvers<void> | null = null;
  /** Ends the pause between two batches. */
  #hurry = signal();
  /** Fires when a batch has been written, has failed, or waits for disk space. */
  #drained = signal();

  /** Throws LevelError: locked by another process, damaged, or of a newer release. */
  static async open(options: LevelOptions, modules: LevelModules): Promise<LevelStorage> {
    return new LevelStorage(options, modules, await openFiles(options, modules.valueDisk));
  }

  private constructor(options: LevelOptions, modules: LevelModules, files: OpenFiles) {
    const { path, valueFileBytes } = options;
    const { valueDisk } = modules;
    this.path = path;
    this.#openAgain = () => openFiles({ path, valueFileBytes, auditsValues: false }, valueDisk);
    this.#pendingBytesMax = options.pendingBytesMax ?? 8 * 1024 * 1024;
    this.#audited = options.audited ?? null;
    this.#database = files.database;
    this.#writer = files.writer;
    this.#logger = modules.logger;
    this.#diskIsLow = modules.diskIsLow ?? (() => false);
    this.#timed = modules.timed ?? ((write) => write());
    this.#room = modules.room ?? (() => Promise.resolve());
    this.#outOfSpace = modules.outOfSpace ?? (() => {});
    this.#failed = modules.failed ?? (() => {});
    this.#received = files.received;
    this.#appliedIndex = files.appliedIndex;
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

  /** Memory held by rows that are not in level yet. Infinite while `reopening`, so that no entry is applied. */
  get pendingBytes(): number {
    return this.#reopened ? Number.POSITIVE_INFINITY : this.#overlay.bytes;
  }

  /** The queued rows wait for disk space. */
  get needsSpace(): boolean {
    return this.#needsSpace;
  }

  /** Until this resolves, reads throw KvError `kv.unavailable`. */
  get reopening(): Promise<void> | null {
    return this.#reopened?.promise ?? null;
  }

  /** The row's value, also if its batch is still on its way to level. Do not change the bytes. Throws LevelError `level.read-failed`. */
  get(key: Uint8Array): Uint8Array | undefined {
    return this.#read(key, null);
  }

  peek(key: Uint8Array): Uint8Array | undefined {
    this.#scratch ??= Buffer.allocUnsafeSlow(scratchBytes);
    return this.#read(key, this.#scratch);
  }

  #read(key: Uint8Array, scratch: Buffer | null): Uint8Array | undefined {
    const pending = this.#overlay.get(key);
    if (pending !== undefined) return pending.type === "put" ? pending.value : undefined;
    if (this.#reopened) throw new KvError("kv.unavailable", diskFull);
    try {
      const row = this.#database.getSync(key);
      return row !== undefined && isPointer(key, row) ? this.#writer.reader.get(key, row, scratch) : row;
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
    while (this.#failure === null && this.pendingBytes > this.#pendingBytesMax) {
      this.#hurry.resolve();
      await this.#drained.promise;
    }
    if (this.#failure) throw this.#failure;
  }

  /** Waits until all that was written so far is durable. Returns its applied index. Throws StorageError, or LevelError `level.no-room`. */
  async flush(): Promise<Index> {
    const index = this.#appliedIndex;
    await this.#settle();
    try {
      await syncDirectory(this.path);
    } catch (cause) {
      throw isNoSpace(cause) ? this.#noSpace() : this.#fail(cause);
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
    const view = await this.view();
    try {
      yield* view.rows();
    } finally {
      await view.close();
    }
  }

  /**
   * The rows as a stream, as of one applied index, while writes go on. Resolves once the view is fixed. The stream has to
   * be read to its end or returned, otherwise level keeps the old rows.
   */
  async snapshotChunks(): Promise<{ appliedIndex: Index; chunks: AsyncGenerator<Uint8Array> }> {
    const view = await this.view();
    const chunks = view.chunks();
    // A generator that is returned before its first step skips its `finally`, which would keep value files forever.
    await chunks.next();
    return { appliedIndex: view.appliedIndex, chunks };
  }

  /** The rows as of one applied index, to be read again and again. To be closed. On a full disk, it copies the queued rows. */
  async view(): Promise<LevelView> {
    const isWritten = await this.#tryToSettle();
    if (this.#reopened) throw new KvError("kv.unavailable", diskFull);
    const database = this.#database;
    // Batches may go on; a snapshot falls between two of them, and its own meta row says which.
    const snapshot = database.snapshot();
    const row = database.getSync(metaKey, { snapshot });
    const writtenIndex = row ? decodeMetaRow(row).appliedIndex : Index(0);
    const unpin = this.#writer.retired.pin();
    const pinned: Pinned = {
      snapshot,
      unwritten: isWritten ? [] : this.#overlay.changes(),
      release: () => snapshot.close().finally(unpin),
    };
    return new LevelView(
      { appliedIndex: isWritten ? writtenIndex : this.#appliedIndex },
      { database, pinned, values: this.#writer.reader, readFailed: (cause) => this.#readFailed(cause) },
    );
  }

  /**
   * Rewrites value files that have dead records and merges LevelDB's tables, which frees the space of deleted rows. Throws LevelError
   * `level.no-room`, but LevelDB reports a merge that ran out of space only at the next write.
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

  /** Writes what is queued, makes it durable and closes. On a full disk the queued rows are dropped: the write-ahead log has them. */
  async close(): Promise<void> {
    this.#closing = true;
    try {
      if (!this.#failure) await this.flush();
    } catch (error) {
      if (!isNoSpace(error)) throw error;
    } finally {
      this.#failure ??= new StorageError(`${this.path} is closed`, {
        code: "storage.closed",
        path: this.path,
      });
      this.#hurry.resolve();
      this.#stopWaiting();
      await this.#pumping;
      await this.#writer.close();
      await this.#database.close();
    }
  }

  /** Resolves when every batch handed over so far is in level. Throws LevelError `level.no-room` instead of waiting for disk space. */
  async #settle(): Promise<void> {
    if (!(await this.#tryToSettle())) throw this.#noSpace();
  }

  async #tryToSettle(): Promise<boolean> {
    const goal = this.#taken;
    while (this.#failure === null && !this.#needsSpace && this.#written < goal) {
      this.#hurry.resolve();
      await this.#drained.promise;
    }
    if (this.#failure) throw this.#failure;
    return !this.#needsSpace;
  }

  #noSpace(): LevelError {
    const { path } = this;
    return new LevelError(`not enough disk space to write ${path}; free some space`, {
      code: "level.no-room",
      path,
    });
  }

  /** Writes what is queued, in one batch, until nothing is. Rows that come meanwhile form the next batch. */
  async #pump(): Promise<void> {
    // The rest of this turn of the loop joins the first batch.
    await Promise.resolve();
    try {
      while (this.#failure === null && (this.#written < this.#taken || this.#moves)) {
        // `room` allows for twice the bytes and a few megabytes, which covers the values that the batch moves.
        if (!(await this.#awaitSpace())) return;
        this.#needsSpace = false;
        const wanted = Math.max(moveBytes.min, moveBytes.perByteWritten * this.#overlay.bytes);
        const toMove = this.#moves ? Math.min(moveBytes.max, wanted) : 0;
        const upTo = this.#taken;
        if (!(await this.#writeQueued(toMove))) return;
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

  /** False if the storage was closed first. */
  async #awaitSpace(): Promise<boolean> {
    const closed = Promise.withResolvers<void>();
    this.#stopWaiting = closed.resolve;
    const bytes = (): number => this.#overlay.bytes;
    await Promise.race([this.#room(bytes, () => this.#setNeedsSpace()), closed.promise]);
    return this.#failure === null;
  }

  #setNeedsSpace(): void {
    this.#needsSpace = true;
    this.#wakeDrained();
  }

  /** Writes the queued rows as one batch, however often the disk fills meanwhile. False if the storage was closed first. */
  async #writeQueued(toMove: number): Promise<boolean> {
    const appliedIndex = this.#appliedIndex;
    let attempt = (): Promise<void> =>
      this.#writeBatch(this.#overlay.take(this.#writer), appliedIndex, toMove);
    const again = async (): Promise<void> => {
      await this.#reopen();
      await this.#writeBatch(this.#overlay.retake(this.#writer), appliedIndex, 0);
      this.#logger.info({ path: this.path }, "database is writing again");
    };
    for (; ; attempt = again) {
      try {
        await attempt();
        this.#needsSpace = false;
        return true;
      } catch (error) {
        if (!isNoSpace(error)) throw error;
        if (attempt !== again)
          this.#logger.error({ path: this.path, error }, "disk full; database writes wait for free space");
      }
      this.#outOfSpace();
      this.#setNeedsSpace();
      await delay(reopenPauseMs);
      if (this.#failure !== null || !(await this.#awaitSpace())) return false;
    }
  }

  /** The failed batch may or may not be in the reopened database. Writing it again gives the same rows in both cases. */
  async #reopen(): Promise<void> {
    this.#reopened ??= signal();
    // Some file systems report the failed write once more when the file is closed.
    await this.#writer.close().catch(() => {});
    await this.#database.close();
    const { database, writer } = await this.#openAgain();
    this.#database = database;
    this.#writer = writer;
    this.#reopened.resolve();
    this.#reopened = null;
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
}

function signal(): PromiseWithResolvers<void> {
  return Promise.withResolvers<void>();
}
