/**
 * Cuts the log (Raft paper 7): when enough entries or bytes have gathered since the last time, level is flushed with a sync,
 * the log records that its durable state covers this index, segments below it go, and raft forgets its entries except
 * for some that spare a slow follower a snapshot. On disk the log stays back to the newest snapshot file, and a new file is
 * made when that has become long (store/server/snapshot/file-pace.ts).
 */

import { messageOf } from "../../../base/errors.ts";
import { Index, type MemberId } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { everybody } from "../../raft/quorum.ts";
import type { Raft } from "../../raft/raft.ts";
import { snapshotMeta } from "../../raft/snapshot.ts";
import { isNoSpace } from "../../storage/no-space.ts";
import { SnapshotFileError } from "../../storage/snapshot/errors.ts";
import type { SnapshotFiles } from "../../storage/snapshot/snapshot-files.ts";
import type { StorageSlot } from "../disk/storage-slot.ts";
import type { ServerMeters } from "../maintenance/server-meters.ts";
import type { SnapshotRecorder } from "../server-parts.ts";
import { FilePace } from "../snapshot/file-pace.ts";
import { LogHolds } from "../snapshot/log-holds.ts";
import type { SnapshotMaker } from "../snapshot/snapshot-maker.ts";
import { catchUpBytes, firstToKeep, holdBytes } from "./log-trimming.ts";
import type { RaftShell } from "./raft-shell.ts";

/** The log in memory is trimmed after this many applied entries, appended bytes or milliseconds, whichever comes first. */
const trimEvery = { entries: 200, bytes: 512 * 1024, ms: 1000 };

/** What compaction needs to know about the rest of the server. */
export interface CompactionFacts {
  readonly memoryLimitBytes: number | undefined;
  databaseBytes(): number;
  freeBytes(): number;
  isConnected(member: MemberId): boolean;
}

type CutMeters = Pick<ServerMeters, "snapDatabaseSyncSeconds" | "snapSyncSeconds">;

export class LogCompaction {
  readonly #options: { readonly entries: number; readonly bytes: number; readonly catchUpEntries: number };
  readonly #raft: Raft;
  readonly #shell: RaftShell;
  readonly #storage: StorageSlot;
  readonly #log: SnapshotRecorder;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #fatal: (error: unknown) => void;
  readonly #meters: CutMeters;
  readonly #files: SnapshotFiles;
  readonly #maker: SnapshotMaker;
  readonly #pace: FilePace;
  readonly #facts: CompactionFacts;
  /** Of those who are being sent a snapshot. */
  readonly holds: LogHolds;
  #last: Index;
  #trimmedAt = { applied: 0, bytes: 0, ms: 0 };
  #running: Promise<void> | null = null;

  constructor(
    options: {
      entries: number;
      bytes: number;
      last: Index;
      catchUpEntries: number;
    },
    modules: {
      raft: Raft;
      shell: RaftShell;
      storage: StorageSlot;
      log: SnapshotRecorder;
      clock: Clock;
      logger: Logger;
      fatal: (error: unknown) => void;
      meters: CutMeters;
      files: SnapshotFiles;
      maker: SnapshotMaker;
      facts: CompactionFacts;
    },
  ) {
    this.#options = options;
    this.#last = options.last;
    this.#raft = modules.raft;
    this.#shell = modules.shell;
    this.#storage = modules.storage;
    this.#log = modules.log;
    this.#clock = modules.clock;
    this.#logger = modules.logger;
    this.#fatal = modules.fatal;
    this.#meters = modules.meters;
    this.#files = modules.files;
    this.#maker = modules.maker;
    this.#facts = modules.facts;
    this.#pace = new FilePace({ bytesMin: options.bytes, bytes: modules.log.bytesKept ?? 0 });
    this.holds = new LogHolds(modules);
  }

  /** Entries were applied: frees them, and cuts in the background if it is time. */
  consider(): void {
    this.#trim();
    if (this.#running) return;
    const entries = this.#shell.applied - this.#last;
    if (entries < this.#options.entries && this.#log.bytesSinceSnapshot < this.#options.bytes) return;
    if (entries === 0) return;
    this.#running = this.#cut()
      .catch((error) => {
        // On a full disk the log is kept, and the next applied entry starts another attempt.
        if (!isNoSpace(error)) this.#fatal(error);
      })
      .finally(() => {
        this.#running = null;
      });
  }

  /** Waits for a cut under way, and gives up a snapshot file that is being made: then nobody reads the database here. */
  async idle(): Promise<void> {
    await this.#running;
    await this.#maker.stop();
  }

  /** A received snapshot was recorded by its receiver. */
  replaced(index: Index): void {
    this.#last = index;
    this.#pace.made();
  }

  #trim(): void {
    const { applied } = this.#shell;
    const bytes = this.#log.bytesWritten;
    const now = this.#clock.now();
    const last = this.#trimmedAt;
    const isRecent = applied - last.applied < trimEvery.entries && bytes - last.bytes < trimEvery.bytes;
    if (isRecent && now - last.ms < trimEvery.ms) return;
    this.#trimmedAt = { applied, bytes, ms: now };
    const keepFrom = firstToKeep(this.#raft, {
      applied,
      recentEntries: this.#options.catchUpEntries,
      held: this.holds.keepFrom,
      memoryLimitBytes: this.#facts.memoryLimitBytes,
      isConnected: this.#facts.isConnected,
    });
    if (keepFrom > this.#raft.log.firstIndex) this.#shell.post({ type: "trim", now, keepFrom });
  }

  async #cut(): Promise<void> {
    const started = this.#clock.now();
    const index = await this.#storage.current.flush();
    const flushed = this.#clock.now();
    this.#meters.snapDatabaseSyncSeconds.observe((flushed - started) / 1000);
    const meta = snapshotMetaAt(this.#raft, index);
    if (!meta || index <= this.#last) return;
    this.#pace.grew(this.#log.bytesSinceSnapshot);
    await this.#log.recordSnapshot(
      meta,
      this.#pace.keepBehind(index, this.#files.newest?.meta.index ?? null),
    );
    this.#meters.snapSyncSeconds.observe((this.#clock.now() - flushed) / 1000);
    this.#last = index;
    const { catchUpEntries } = this.#options;
    const spared = Math.max(index - catchUpEntries + 1, this.#raft.log.firstIndexWithinBytes(catchUpBytes));
    const held = this.holds.keepFrom;
    const wanted =
      held === null
        ? spared
        : Math.min(
            spared,
            Math.max(held, this.#raft.log.firstIndexWithinBytes(holdBytes(this.#facts.memoryLimitBytes))),
          );
    const alone = everybody(this.#raft.configurations.inForce).size === 1;
    const keepFrom = Index(alone ? index + 1 : Math.min(Math.max(1, wanted), index + 1));
    this.#shell.post({ type: "compact", now: this.#clock.now(), keepFrom });
    this.#logger.info({ index, keepFrom }, "compacted Raft log");
    if (this.#isFileDue()) void this.makeFile();
  }

  /** At a start: makes the file of a received or restored snapshot, if there is none yet. */
  resumeFile(): void {
    const received = this.#storage.current.received?.index ?? 0;
    if (received > (this.#files.newest?.meta.index ?? 0)) void this.makeFile();
  }

  #isFileDue(): boolean {
    // The log lacks the entries of a snapshot that was received or restored.
    const logStart = Math.max(this.#log.firstIndexKept - 1, this.#storage.current.received?.index ?? 0);
    return this.#pace.isDue({
      databaseBytes: this.#facts.databaseBytes(),
      freeBytes: this.#facts.freeBytes(),
      canRebuild: logStart <= (this.#files.newest?.meta.index ?? 0),
    });
  }

  /** Goes on beside the cuts: it may take minutes. A disk that refuses it refuses nothing else. */
  async makeFile(): Promise<void> {
    // Before the work, so that nothing asks for another one meanwhile; what the log grows by until then counts for the next.
    this.#pace.made();
    try {
      await this.#maker.make();
    } catch (error) {
      if (error instanceof SnapshotFileError) this.#pace.failed();
      this.#logger.warn({ error: messageOf(error) }, "failed to save snapshot");
    }
  }
}

/** What a snapshot of the state at `index` stands for; null if raft's log no longer knows that entry. */
export function snapshotMetaAt(raft: Raft, index: Index): SnapshotMeta | null {
  return raft.log.knownTermAt(index) === null ? null : snapshotMeta(raft, index);
}
