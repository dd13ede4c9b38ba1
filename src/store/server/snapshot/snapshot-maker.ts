/**
 * Makes snapshot files of the state: one at a time, from a view pinned at one applied index, while writes go on. Whoever asks
 * while one is being made shares it.
 */
import { AgentError } from "../../../base/errors.ts";
import type { Index } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import type { SnapshotFile } from "../../storage/snapshot/snapshot-file.ts";
import type { SnapshotFiles } from "../../storage/snapshot/snapshot-files.ts";
import type { StorageSlot } from "../disk/storage-slot.ts";

/** Why a file was not made or a transfer did not happen, although the disk is well. The next attempt may succeed. */
export class SnapshotError extends AgentError<{
  code:
    | "snapshot.busy"
    | "snapshot.not-started"
    | "snapshot.stale"
    | "snapshot.unknown-index"
    | "snapshot.not-leader"
    /** The database is closed or replaced. */
    | "snapshot.canceled";
}> {
  override readonly name = "SnapshotError";
}

export function unknownIndex(): SnapshotError {
  return new SnapshotError("the snapshot index is no longer in the log", { code: "snapshot.unknown-index" });
}

export interface SnapshotMakerModules {
  readonly files: SnapshotFiles;
  readonly storage: StorageSlot;
  /** What a snapshot at this index stands for; null if raft's log does not know it. */
  readonly metaAt: (index: Index) => SnapshotMeta | null;
  /** About how large the file will be. */
  readonly databaseBytes: () => number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class SnapshotMaker {
  readonly #modules: SnapshotMakerModules;
  #making: Promise<SnapshotFile> | null = null;
  #stopping = false;

  constructor(modules: SnapshotMakerModules) {
    this.#modules = modules;
  }

  /**
   * `pinned` hears at which index the file will stand, unless the call joins one that is being made. Throws SnapshotFileError,
   * SnapshotError, or what level throws; the former file then stands.
   */
  make(pinned: (index: Index) => void = () => {}): Promise<SnapshotFile> {
    this.#making ??= this.#make(pinned).finally(() => {
      this.#making = null;
    });
    return this.#making;
  }

  /** Gives up a file that is being made, and waits until nothing reads the database. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#making?.catch(() => {});
    this.#stopping = false;
  }

  async #make(pinned: (index: Index) => void): Promise<SnapshotFile> {
    const { files, storage, metaAt, databaseBytes, clock, logger } = this.#modules;
    const started = clock.now();
    const { appliedIndex, chunks } = await storage.current.snapshotChunks();
    // In the same turn: raft's log is not cut between.
    const meta = metaAt(appliedIndex);
    if (meta === null) {
      await chunks.return(undefined);
      throw unknownIndex();
    }
    pinned(appliedIndex);
    let last = appliedIndex;
    /** Whether anything was written since the last question. */
    const isBusy = (): boolean => {
      const former = last;
      last = storage.current.appliedIndex;
      return last !== former;
    };
    try {
      const file = await files.make(meta, this.#until(chunks), databaseBytes(), isBusy);
      const seconds = (clock.now() - started) / 1000;
      logger.info({ index: meta.index, bytes: file.bytes, seconds }, "saved snapshot");
      return file;
    } finally {
      // An error before the first chunk was read must not leave level's view open.
      await chunks.return(undefined);
    }
  }

  async *#until(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      if (this.#stopping) throw new SnapshotError("snapshot canceled", { code: "snapshot.canceled" });
      yield chunk;
    }
  }
}
