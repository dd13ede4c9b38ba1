/**
 * Snapshots between members (Raft paper 7). The leader streams its rows from a pinned view. It sends a snapshot file instead if it has
 * a recent one, or if a stream to that follower broke: only a file can be resumed. Either way the
 * follower builds a new database as the rows arrive, and installs it once the whole stream is verified. After a stream, it creates its
 * own snapshot file in the background: writing both at once would take twice as long on a slow disk.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { AgentError, messageOf } from "../../../base/errors.ts";
import { hex, Index, type MemberId, type Term } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { PeerError } from "../../peer/errors.ts";
import type { SnapshotDelivery, SnapshotOffer, SnapshotSource } from "../../peer/snapshot-offer.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import type { InstallSnapshot } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";
import { installSnapshot, isSnapshotNeeded } from "../../raft/snapshot.ts";
import type { Store } from "../../state/store.ts";
import type { SnapshotFile } from "../../storage/snapshot/snapshot-file.ts";
import type { SnapshotFiles } from "../../storage/snapshot/snapshot-files.ts";
import { loadStore } from "../disk/server-storage.ts";
import type { StorageSlot } from "../disk/storage-slot.ts";
import type { ServerMeters } from "../maintenance/server-meters.ts";
import { type LogCompaction, snapshotMetaAt } from "../replication/log-compaction.ts";
import type { RaftShell } from "../replication/raft-shell.ts";
import type { SnapshotRecorder, StateDatabases } from "../server-parts.ts";
import type { LogHold } from "./log-holds.ts";
import { SnapshotError, type SnapshotMaker, unknownIndex } from "./snapshot-maker.ts";

/** Pieces of a file, or slices of rows, after which the sender hears that something happens here. */
const itemsPerProgress = 64;
/** A disk can stay full for days, and Raft would offer a snapshot after every heartbeat. */
const fullRetryMs = 5000;

export interface SnapshotModules {
  readonly raft: Raft;
  readonly shell: RaftShell;
  readonly store: Store;
  readonly storage: StorageSlot;
  readonly databases: StateDatabases;
  readonly log: SnapshotRecorder;
  readonly compaction: LogCompaction;
  readonly files: SnapshotFiles;
  readonly maker: SnapshotMaker;
  /** Tells the peer what is coming. */
  readonly announce: (message: InstallSnapshot) => void;
  readonly send: (to: MemberId, source: SnapshotSource) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly fatal: (error: unknown) => void;
  readonly meters: Pick<ServerMeters, "snapshots" | "snapReceiveSeconds">;
}

export class SnapshotTransfer {
  readonly #modules: SnapshotModules;
  /** Followers to which a stream broke midway, until a transfer to them succeeds or no file can be created. */
  readonly #needFile = new Set<MemberId>();
  #receiving = false;
  #installing: Promise<void> | null = null;

  constructor(modules: SnapshotModules) {
    this.#modules = modules;
  }

  /** While not null the state machine must not be touched: its storage is being replaced. */
  get installing(): Promise<void> | null {
    return this.#installing;
  }

  /** Streams the present state to `to`, if this member still leads `term`, and tells raft how it went. */
  async send(to: MemberId, term: Term): Promise<void> {
    const { shell, clock, logger, meters } = this.#modules;
    const started = clock.now();
    let index = Index(0);
    let ok = false;
    let isFull = false;
    try {
      const streams = !this.#needFile.has(to) && this.#recentFile() === null;
      index = await (streams ? this.#sendStream(to, term) : this.#sendFile(to, term));
      this.#needFile.delete(to);
      ok = true;
      logger.info({ peer: hex(to), index }, "snapshot sent");
    } catch (error) {
      logger.warn({ peer: hex(to), error: messageOf(error) }, "failed to send snapshot");
      isFull = remoteCodeOf(error) === "snapshot-file.no-room";
    }
    meters.snapshots.sent(hex(to), ok, (clock.now() - started) / 1000);
    if (isFull) await sleep(clock, fullRetryMs);
    shell.post({ type: "snapshot-sent", now: clock.now(), to, index, ok });
  }

  /** Takes a snapshot from the leader. Throws SnapshotError, SnapshotFileError or what the delivery throws; the old state then stands. */
  async receive(from: MemberId, offer: SnapshotOffer, delivery: SnapshotDelivery): Promise<void> {
    const { shell, clock, meters } = this.#modules;
    if (this.#receiving)
      throw new SnapshotError("another snapshot is being received", { code: "snapshot.busy" });
    if (!shell.started) {
      // What the initial corruption check looks at must stay, and raft hears of nothing before its start.
      throw new SnapshotError("this member is still starting", { code: "snapshot.not-started" });
    }
    if (offer.meta.index <= shell.applied) {
      throw new SnapshotError("the snapshot is not newer than the applied index", { code: "snapshot.stale" });
    }
    this.#receiving = true;
    const started = clock.now();
    const received = (ok: boolean): void => {
      const seconds = (clock.now() - started) / 1000;
      meters.snapshots.received(hex(from), ok, seconds);
      if (ok) meters.snapReceiveSeconds.observe(seconds);
    };
    try {
      const { meta, checksum } = offer;
      let file: SnapshotFile | null = null;
      if (checksum === null) await this.#takeStream(from, offer, delivery);
      else file = await this.#takeFile(from, { ...offer, checksum }, delivery);
      await this.#use(file?.meta ?? meta, file, delivery);
      received(true);
    } catch (error) {
      received(false);
      throw error;
    } finally {
      this.#receiving = false;
      this.#installing = null;
    }
  }

  async #takeStream(
    from: MemberId,
    { meta, bytes }: SnapshotOffer,
    delivery: SnapshotDelivery,
  ): Promise<void> {
    const { databases, files, logger } = this.#modules;
    await files.makeRoom(bytes);
    await databases.receive(
      meta,
      watched(delivery.from(0), () => delivery.progress()),
    );
    logger.info({ peer: hex(from), index: meta.index, bytes, offset: 0 }, "snapshot received");
  }

  /** Everything that is missing of the file, and a new database of its rows; what came of the file is kept if the rest does not. */
  async #takeFile(
    from: MemberId,
    { meta, bytes, checksum }: SnapshotOffer & { readonly checksum: number },
    delivery: SnapshotDelivery,
  ): Promise<SnapshotFile> {
    const { databases, files, logger } = this.#modules;
    const file = await files.incoming({ ...meta, bytes, checksum });
    const { offset } = file;
    const progress = (): void => delivery.progress();
    try {
      await databases.receive(meta, watched(file.stream(delivery.from(offset), progress), progress));
    } catch (error) {
      await file.abandon(isDamage(error));
      throw error;
    }
    logger.info({ peer: hex(from), index: meta.index, bytes, offset }, "snapshot received");
    try {
      return await file.finish();
    } catch (error) {
      await databases.discard();
      throw error;
    }
  }

  async #use(meta: SnapshotMeta, file: SnapshotFile | null, delivery: SnapshotDelivery): Promise<void> {
    const { raft, shell, databases, files, compaction } = this.#modules;
    await shell.install(meta, async () => {
      if (!isSnapshotNeeded(raft, meta)) return false;
      this.#installing = this.#install(meta, file, delivery);
      await this.#installing;
      return true;
    });
    if (this.#installing === null) {
      // The log has brought it meanwhile.
      await databases.discard();
      if (file !== null) await files.discard(file);
    } else if (file === null) {
      // The file needs the snapshot's term from Raft, which learns of the installation in the next iteration.
      await nextTurn();
      void compaction.makeFile();
    }
  }

  async #sendStream(to: MemberId, term: Term): Promise<Index> {
    const { raft, store, storage, compaction } = this.#modules;
    // Before the view is pinned: it may take a moment, and stands at this index or a later one.
    const hold = compaction.holds.hold(storage.current.appliedIndex);
    let rows: AsyncGenerator<Uint8Array> | undefined;
    try {
      const { appliedIndex, chunks } = await storage.current.snapshotChunks();
      rows = chunks;
      // A generator that was never started does not release its view when it is returned.
      const first = await chunks.next();
      const meta = snapshotMetaAt(raft, appliedIndex);
      if (meta === null) throw unknownIndex();
      const read = (): AsyncIterable<Uint8Array> => {
        this.#needFile.add(to);
        return prepended(first.value, chunks);
      };
      await this.#offer(to, term, { offer: { meta, bytes: store.bytesInUse, checksum: null }, read });
      return meta.index;
    } finally {
      hold.release();
      await rows?.return(undefined);
    }
  }

  async #offer(to: MemberId, term: Term, source: SnapshotSource): Promise<void> {
    const { raft, announce, send } = this.#modules;
    const { meta } = source.offer;
    if (raft.role !== "leader" || raft.term !== term) {
      throw new SnapshotError("this member is no longer the leader", { code: "snapshot.not-leader" });
    }
    if (!this.#followsFrom(meta)) throw unknownIndex();
    const announcement = installSnapshot(raft, to, meta.index);
    if (announcement) announce(announcement);
    await send(to, source);
  }

  async #sendFile(to: MemberId, term: Term): Promise<Index> {
    const { files } = this.#modules;
    const { file, hold } = await this.#fileToSend().catch((error) => {
      // A stream needs no disk space here. Without this, a leader that cannot create a file would never send anything.
      this.#needFile.delete(to);
      throw error;
    });
    const release = files.use(file);
    try {
      const { meta, bytes, checksum } = file;
      await this.#offer(to, term, { offer: { meta, bytes, checksum }, read: (offset) => file.read(offset) });
      return meta.index;
    } catch (error) {
      // It would be as bad for everybody, every time: the next attempt makes another.
      if (isDamage(error) || remoteCodeOf(error) === "level.stream-damaged") await files.discard(file);
      throw error;
    } finally {
      hold.release();
      await release();
    }
  }

  /** A file behind which the log goes on, and stays until the hold ends: from before the file is made, which may take minutes. */
  async #fileToSend(): Promise<{ file: SnapshotFile; hold: LogHold }> {
    const { maker, compaction } = this.#modules;
    const { holds } = compaction;
    const recent = this.#recentFile();
    if (recent !== null) return { file: recent, hold: holds.hold(recent.meta.index) };
    let hold: LogHold | null = null;
    const pinned = (index: Index): void => {
      hold = holds.hold(index);
    };
    try {
      let file = await maker.make(pinned);
      // One that was being made already, for nobody: the log may have moved on.
      if (!this.#followsFrom(file.meta)) file = await maker.make(pinned);
      return { file, hold: hold ?? holds.hold(file.meta.index) };
    } catch (error) {
      (hold as LogHold | null)?.release();
      throw error;
    }
  }

  /** The newest file, if the log goes on behind it: a follower that has it needs no other. */
  #recentFile(): SnapshotFile | null {
    const { newest } = this.#modules.files;
    return newest !== null && this.#followsFrom(newest.meta) ? newest : null;
  }

  #followsFrom({ index, term }: SnapshotMeta): boolean {
    return this.#modules.raft.log.matches({ index, term });
  }

  /** A failure in here leaves neither state whole in memory: the member stops, and finds either on its disk. */
  async #install(meta: SnapshotMeta, file: SnapshotFile | null, delivery: SnapshotDelivery): Promise<void> {
    const { store, storage, databases, log, compaction, files, logger, fatal } = this.#modules;
    try {
      // First of all: from here on nobody reads rows, the watch pump included.
      store.reset();
      await compaction.idle();
      await storage.current.close();
      storage.current = await databases.install();
      await loadStore(
        store,
        storage,
        seldom(() => delivery.progress()),
      );
      await log.recordSnapshot(meta);
      // Not before the log knows: a file that is ahead of the log could not be gone on from.
      if (file !== null) await files.adopt(file);
      compaction.replaced(meta.index);
      logger.info({ index: meta.index }, "snapshot installed");
    } catch (error) {
      fatal(error);
      throw error;
    }
  }
}

async function* prepended<Item>(first: Item, rest: AsyncIterable<Item>): AsyncGenerator<Item> {
  yield first;
  yield* rest;
}

/** Whether the file itself is no good, and not the way that it came, or a disk. */
function isDamage(error: unknown): boolean {
  const damage: readonly unknown[] = ["level.stream-damaged", "snapshot-file.damaged"];
  return error instanceof AgentError && damage.includes(error.code);
}

/** The error code with which the receiver rejected the snapshot. */
function remoteCodeOf(error: unknown): string | null {
  return error instanceof PeerError && error.detail.code === "peer.call-failed" ? error.detail.remote : null;
}

/** The same items; `each` is called once in a while. */
async function* watched<Item>(items: AsyncIterable<Item>, each: () => void): AsyncGenerator<Item> {
  const seen = seldom(each);
  for await (const item of items) {
    seen();
    yield item;
  }
}

/** Calls `each` once in many calls. */
function seldom(each: () => void): () => void {
  let count = 0;
  return () => {
    if (++count % itemsPerProgress === 0) each();
  };
}
