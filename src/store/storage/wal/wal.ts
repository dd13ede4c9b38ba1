/**
 * The write-ahead log of one member: what raft must not forget (term, vote, entries, snapshot metadata). Group commit: a
 * batch is one write that is durable when it resolves. The log is a row of preallocated segments; when the state
 * machine's own durable state covers a segment, it goes. Place in the map: host/, driven by agent/raft-shell.
 *
 * Disk trips, measured on the test machine (virtio, ext4, 4 KiB batches, median): zero-filled file with O_DSYNC 150 us,
 * write then fdatasync 140-180 us, either one on a sparse file 210-290 us. O_DSYNC it is: as fast, and one trip to the
 * thread pool instead of two, so the loop is woken once.
 */
import { join } from "node:path";
import { AssertionFailure, assert } from "../../../base/assert.ts";
import { AgentError, errnoOf } from "../../../base/errors.ts";
import { Index } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports.ts";
import { Entries } from "../../raft/entries.ts";
import type { HardState, SnapshotMeta } from "../../raft/entry.ts";
import { isNoSpace, retryOnFullDisk } from "../no-space.ts";
import { beginLog, headOf } from "./begin.ts";
import { confirm } from "./confirm.ts";
import { StorageError, WalError } from "./errors.ts";
import type { LogFiles, LoopTimes } from "./log-files.ts";
import { type LogRoom, NextSegment, noAccount } from "./next-segment.ts";
import { realFiles, realLoop } from "./real-files.ts";
import { recordBytes } from "./record.ts";
import { RecordBatch, writeBytesMax } from "./record-batch.ts";
import { entryRecordBytes, type StateRecord, type WalMetadata } from "./record-body.ts";
import { holdsLog, type Recovered, type Repair, readBacklog, recover } from "./recovery.ts";
import type { WalState } from "./replay.ts";
import { type SegmentName, segmentFile } from "./segment-name.ts";
import { nameSegment, SegmentWriter, writeFailed } from "./segment-writer.ts";
import { WritePolicy } from "./write-policy.ts";

export interface WalOptions {
  /** Made if it does not exist; its parent must. */
  readonly directory: string;
  readonly metadata: WalMetadata;
  /**
   * Whether this member has had a log before. Then a directory without one is refused: with an empty log the member would
   * vote again in terms in which it has voted, and miss entries that it has acknowledged. A new log is begun unless given.
   */
  readonly existing?: boolean;
  /** An older snapshot to begin at, of a member that lost its state; the log must reach back to it. */
  readonly base?: SnapshotMeta | null;
  /** Preallocated size of a segment; 64 MiB unless given. A batch that is larger makes its segment larger. */
  readonly segmentBytes?: number;
}

export interface WalModules {
  readonly logger: Logger;
  /** Node's fs unless given; the simulation brings a disk of its own. */
  readonly files?: LogFiles;
  /** Those of this thread unless given. */
  readonly loop?: LoopTimes;
  /** Without it a full disk fails the rotation, and with it the log. */
  readonly room?: LogRoom;
  /** Told the bytes of each write while the disk works on it. Every such byte has passed through several buffers by then. */
  readonly garbage?: { add(bytes: number): void };
}

export interface OpenedWalState extends WalState {
  readonly repaired: Repair | null;
  /** Present if `base` is older than `snapshot`: reads the entries in between. Valid until the next `recordSnapshot`. */
  readonly backlog?: () => Iterable<Entries>;
}

/** What raft wants durable. */
export interface WalBatch {
  readonly hardState: HardState | null;
  /** The first is at most one behind the last appended and replaces the tail from its index. */
  readonly entries: Entries;
  /** False when only `commit` moved: it rides along with the next batch that syncs, or with `close`. */
  readonly sync: boolean;
}

const segmentBytesDefault = 64 * 1024 * 1024;
/** The first segment of a new log is small, so that an empty member starts at once. */
const firstSegmentBytesMax = 4 * 1024 * 1024;
const sealBytes = recordBytes(8);
const hardStateBytes = recordBytes(24);

export class Wal {
  readonly #directory: string;
  readonly #metadata: WalMetadata;
  readonly #logger: Logger;
  readonly #files: LogFiles;
  readonly #loop: LoopTimes;
  readonly #garbage: WalModules["garbage"];
  readonly #policy = new WritePolicy();
  readonly #batch: RecordBatch;
  readonly #next: NextSegment;
  readonly #room: LogRoom;
  readonly #older: SegmentName[];
  #segment: SegmentWriter;
  #hardState: HardState;
  #hardStateDirty = false;
  #snapshot: SnapshotMeta;
  #lastIndex: Index;
  #bytes: number;
  /** Bytes of entries appended since the log was opened. */
  bytesWritten = 0;
  #failure: StorageError | null = null;
  #tail: Promise<void> = Promise.resolve();
  #unfinished = 0;
  /** Deleting gigabytes of segments takes seconds, so appends do not wait for it. */
  #releasing: Promise<void> = Promise.resolve();

  /**
   * Opens the log, or begins one. Throws WalError for a log that must not be used (nothing is changed then) and
   * StorageError or Node's own errors for a disk that does not work.
   */
  static async open(
    options: WalOptions,
    modules: WalModules,
  ): Promise<{ wal: Wal; recovered: OpenedWalState }> {
    const { directory, metadata } = options;
    const { files = realFiles } = modules;
    if (options.existing && !(await holdsLog(files, directory))) throw missing(directory);
    await files.makeDirectory(directory);
    let recovered = await recover(files, directory, metadata, options.base).catch((cause) => {
      throw readFailed(directory, cause);
    });
    if (recovered.segments.length === 0) {
      const bytes = Math.min(segmentBytesOf(options), firstSegmentBytesMax);
      recovered = await beginLog(files, { directory, metadata, bytes }, recovered.state);
    }
    const { state, repaired } = recovered;
    await confirm(files, directory, recovered.lastWrites);
    const wal = new Wal(options, modules, recovered);
    const fields = { path: wal.#segment.path, offset: recovered.offset, entries: state.entries.length };
    if (repaired)
      modules.logger.warn(repaired, "truncated a torn write at the end of the log; kept a backup");
    modules.logger.info(fields, "opened WAL");
    const { base } = options;
    if (!base || base.index >= state.snapshot.index) return { wal, recovered: { ...state, repaired } };
    const { segments } = recovered;
    const backlog = (): Iterable<Entries> =>
      readBacklog(files, directory, segments, { base, end: state.snapshot });
    return { wal, recovered: { ...state, repaired, backlog } };
  }

  private constructor(options: WalOptions, modules: WalModules, recovered: Recovered) {
    const { state } = recovered;
    this.#directory = options.directory;
    this.#metadata = options.metadata;
    this.#logger = modules.logger;
    this.#files = modules.files ?? realFiles;
    this.#loop = modules.loop ?? realLoop;
    this.#garbage = modules.garbage;
    this.#batch = new RecordBatch(recovered.checksum);
    this.#room = modules.room ?? noAccount;
    this.#next = new NextSegment(
      { directory: options.directory, bytes: segmentBytesOf(options) },
      { files: this.#files, room: this.#room },
    );
    this.#older = recovered.segments.slice(0, -1);
    this.#segment = this.#openSegment(recovered.segments.at(-1)!, recovered.offset);
    this.#hardState = state.hardState;
    this.#snapshot = state.recorded;
    this.#lastIndex = Index(state.snapshot.index + state.entries.length);
    this.#bytes = state.bytes;
  }

  /** Bytes of entries appended since the last `recordSnapshot`; after a start, those of the entries behind it. */
  get bytesSinceSnapshot(): number {
    return this.#bytes;
  }

  /** Size of the segments before the one that is written to. Opens each of them. */
  get bytesKept(): number {
    let bytes = 0;
    for (const name of this.#older) {
      const file = this.#files.openToRead(join(this.#directory, segmentFile(name)));
      bytes += file.size;
      file.close();
    }
    return bytes;
  }

  get firstIndexKept(): Index {
    return (this.#older[0] ?? this.#segment.name).firstIndex;
  }

  /**
   * One write per 2 MiB. With `sync` it is durable when it resolves. Calls may overlap; they are written in order, so the caller
   * bounds how many there are. Throws StorageError, and from then on always.
   */
  append(batch: WalBatch): Promise<void> {
    return this.#inOrder(() => this.#append(batch));
  }

  /**
   * Records durably that the state machine's own durable state covers `meta.index`, then removes the segments that hold
   * nothing newer than `keepBehind`, which is `meta.index` unless given. A snapshot ahead of the log, or of another history
   * (Raft paper 7), replaces the log. One that is older than the last recorded changes nothing.
   */
  async recordSnapshot(meta: SnapshotMeta, keepBehind: Index = meta.index): Promise<void> {
    await this.#inOrder(() => this.#recordSnapshot(meta, keepBehind));
    await this.#releasing;
  }

  /** Waits for what was asked before, writes a commit that is still in memory, and closes. Idempotent. */
  async close(): Promise<void> {
    if (this.#failure?.code === "storage.closed") return;
    const broken = this.#failure !== null;
    try {
      if (!broken) await this.#inOrder(() => this.#write([]));
    } finally {
      this.#failure = new StorageError(`${this.#directory} is closed`, {
        code: "storage.closed",
        path: this.#directory,
      });
      this.#segment.close();
      await this.#releasing.catch(() => {});
      await this.#next.close();
    }
  }

  async #append(batch: WalBatch): Promise<void> {
    const { entries, hardState } = batch;
    if (hardState !== null) {
      this.#hardState = hardState;
      this.#hardStateDirty = true;
    }
    if (!batch.sync && entries.length === 0) return;
    this.#checkOrder(entries);
    let rest = entries;
    do {
      const { length, bytes } = nextWrite(rest);
      await this.#write([], bytes, rest.slice(0, length));
      this.#bytes += bytes;
      this.bytesWritten += bytes;
      if (length > 0) this.#lastIndex = Index(rest.firstIndex + length - 1);
      rest = rest.slice(length);
    } while (rest.length > 0);
  }

  /** What `recover` would refuse must not be written. */
  #checkOrder(entries: Entries): void {
    const first = entries.length > 0 ? entries.firstIndex : this.#lastIndex + 1;
    assert(first <= this.#lastIndex + 1, "appended entries must follow the log without a gap");
    assert(first > this.#snapshot.index, "appended entries must come after the snapshot");
    for (let entry = entries.cursor(), index: number = first; entry.next(); index++) {
      assert(entry.index === index, "appended entries must be consecutive");
    }
  }

  async #recordSnapshot(meta: SnapshotMeta, keepBehind: Index): Promise<void> {
    this.#bytes = 0;
    if (meta.index < this.#snapshot.index) return;
    const lists = meta.configuration;
    const ids = lists.voters.length + lists.votersOutgoing.length + lists.learners.length;
    await this.#write([{ type: "snapshot", meta }], recordBytes(28 + 8 * ids));
    this.#snapshot = meta;
    this.#lastIndex = Index(Math.max(this.#lastIndex, meta.index));
    this.#releasing = this.#releasing
      .then(() => this.#release(Index(Math.min(meta.index, keepBehind))))
      .catch((cause) => {
        this.#failure ??= writeFailed(this.#directory, cause);
        throw this.#failure;
      });
  }

  /** Writes `records` and `entries`, which take `bytes`, with the hard state in front if it changed. */
  async #write(records: readonly StateRecord[], bytes = 0, entries = Entries.none): Promise<void> {
    const dirty = this.#hardStateDirty;
    if (!dirty && records.length + entries.length === 0) return;
    const needed = bytes + (dirty ? hardStateBytes : 0) + sealBytes;
    if (!this.#segment.fits(needed)) await this.#rotate(needed);
    const all = dirty ? [{ type: "hard-state", hardState: this.#hardState } as const, ...records] : records;
    this.#hardStateDirty = false;
    const policy = this.#policy;
    this.#batch.prepare(needed, policy.writesAreSmall);
    const encoded = this.#batch.encode(all, this.#segment.place, entries);
    const size = { entries: records.length + entries.length, bytes: needed };
    const started = this.#loop.now();
    const written = this.#segment.write(encoded, policy.mayBlock(size));
    this.#garbage?.add(needed);
    try {
      await written;
    } catch (error) {
      // A copy-on-write file system needs space even within a preallocated file. The same bytes go to the same offset again.
      if (!isNoSpace(error)) throw error;
      await this.#room.full(needed);
      await this.#withSpace(() => this.#segment.write(encoded));
    }
    policy.written(size, this.#loop.now() - started, this.#loop.idleMs());
    if (this.#segment.halfFull) this.#next.start(policy.writesAreSmall);
  }

  /**
   * The new segment gets its name before the old one is sealed: so a sealed last segment means that one was lost, and an
   * unsealed one in front of an empty last segment is this moment interrupted.
   */
  async #rotate(needed: number): Promise<void> {
    const old = this.#segment;
    const name = { sequence: old.name.sequence + 1, firstIndex: Index(this.#lastIndex + 1) };
    const seal = Buffer.from(this.#batch.encode([{ type: "seal", next: name.sequence }], old.place));
    const place = { sequence: name.sequence, offset: 0 };
    const head = this.#batch.encode(headOf(name, this.#metadata, this.#hardState, this.#snapshot), place);
    const temporary = await this.#next.take(head.length + needed).catch((cause) => {
      throw writeFailed(this.#next.path, cause);
    });
    await nameSegment(this.#files, { directory: this.#directory, temporary, name, head }, this.#withSpace);
    await this.#withSpace(() => old.write(seal));
    this.#segment = this.#openSegment(name, head.length);
    this.#older.push(old.name);
    old.close();
    this.#logger.debug({ path: this.#segment.path }, "created log segment");
  }

  readonly #withSpace = (write: () => Promise<void>): Promise<void> =>
    retryOnFullDisk(write, () => this.#room.full(writeBytesMax));

  /** Entries in a segment are smaller than the first index of the next one. */
  async #release(behind: Index): Promise<void> {
    let released = 0;
    for (;;) {
      const oldest = this.#older[0];
      const next = this.#older[1] ?? this.#segment.name;
      if (oldest === undefined || next.firstIndex - 1 > behind) break;
      await this.#files.unlink(join(this.#directory, segmentFile(oldest)));
      this.#older.shift();
      released++;
    }
    if (released > 0) await this.#files.syncDirectory(this.#directory);
  }

  #openSegment(name: SegmentName, offset: number): SegmentWriter {
    return new SegmentWriter({ directory: this.#directory, name, offset }, { files: this.#files });
  }

  /**
   * Runs `work` behind all that was asked before; the first failure is the failure of everything after it. If nothing is under way it begins
   * within this call, so that the disk works while the caller applies the batch before.
   */
  #inOrder(work: () => Promise<void>): Promise<void> {
    const run = (): Promise<void> => this.#run(work);
    this.#tail = this.#unfinished++ === 0 ? run() : this.#tail.then(run, run);
    return this.#tail;
  }

  async #run(work: () => Promise<void>): Promise<void> {
    try {
      if (this.#failure !== null) throw this.#failure;
      await work();
    } catch (cause) {
      this.#failure = cause instanceof StorageError ? cause : writeFailed(this.#directory, cause);
      throw cause instanceof AssertionFailure ? cause : this.#failure;
    } finally {
      this.#unfinished--;
    }
  }
}

/** The number and size of the first entries that fit in one write. */
function nextWrite(entries: Entries): { length: number; bytes: number } {
  let bytes = 0;
  let length = 0;
  for (const entry = entries.cursor(); entry.next(); length++) {
    const size = entryRecordBytes(entry.end - entry.start);
    if (length > 0 && bytes + size > writeBytesMax - hardStateBytes - sealBytes) break;
    bytes += size;
  }
  return { length, bytes };
}

function missing(directory: string): WalError {
  return new WalError(
    `${directory} contains no write-ahead log, but this member has run before; restore the log, or remove the member from the cluster, empty its ` +
      "data directory and add it again",
    { code: "wal.missing", path: directory },
  );
}

function segmentBytesOf(options: WalOptions): number {
  return options.segmentBytes ?? segmentBytesDefault;
}

/** A refusal of the file system as an operating error; anything else, a WalError included, as it is. */
function readFailed(directory: string, cause: unknown): unknown {
  const errno = errnoOf(cause);
  if (errno === undefined || cause instanceof AgentError || !(cause instanceof Error)) return cause;
  const path = "path" in cause && typeof cause.path === "string" ? cause.path : directory;
  return new StorageError(
    `cannot read ${path} (${errno}); check its ownership and permissions`,
    { code: "storage.read-failed", path },
    { cause },
  );
}
