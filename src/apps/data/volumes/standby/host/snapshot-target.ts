/**
 * The standby's side of both kinds of round: receives one snapshot at a time into each pool.
 *
 * Applying a stream takes four commits. A direct round's small stream is therefore acknowledged once it is in the journal, and applied right
 * afterwards. The next one waits for that, so the backlog is at most one stream.
 */
import { existsSync } from "node:fs";
import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { messageOf } from "../../../../../base/errors.ts";
import { SerialQueue } from "../../../../../base/serial-queue.ts";
import { unlessAborted } from "../../../../../base/unless-aborted.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { spaceOf } from "../../../../../host/disk-reserve.ts";
import { type ClusterView, standbyIn } from "../../../../replicas/driver/core/volume-gate.ts";
import { subvolumeInfo } from "../../../../replicas/driver/host/btrfs.ts";
import type { Pools } from "../../../../replicas/driver/host/pools.ts";
import type { PeerRequestOf, RequestOf } from "../../host/requests.ts";
import type { Call } from "../../host/respond.ts";
import { runProgram } from "../../host/run-script.ts";
import type { DiskModules } from "../../host/sender.ts";
import { Writers } from "../../host/writers.ts";
import { covers, isLowOnSpace } from "../core/pool.ts";
import { type JournalEntry, readJournal, writeJournal } from "./journal.ts";
import type { SnapshotList } from "./snapshot-list.ts";

export interface TargetModules extends DiskModules {
  readonly cluster: ClusterView;
  /** Aborted when the agent stops. */
  readonly signal: AbortSignal;
}

/** What became of a pool's journal. */
interface Backlog {
  /** Resolves when the entry has been applied, or has failed. */
  applied: Promise<void>;
  /** The entry's snapshot in the meantime, and after a failure. */
  pending: string | null;
  failed: string | null;
  /** This process has written an entry. */
  hasWritten: boolean;
}

interface Received {
  /** Null if the stream is too long to be held in memory. */
  readonly whole: Buffer | null;
  readonly chunks: AsyncIterable<Buffer>;
}

const bufferBytesMax = 8 * 2 ** 20;
const superseded = "another transfer has started";

export class SnapshotTarget {
  readonly #modules: TargetModules;
  readonly #pools: Pools;
  readonly #list: SnapshotList;
  /** A transfer ends the previous one of its kind, whose caller has given up on it. It waits in `#queue` for one of the other kind. */
  readonly #regular = new Writers();
  readonly #direct = new Writers();
  readonly #queue = new SerialQueue();
  readonly #backlogs = new Map<string, Backlog>();

  constructor(modules: TargetModules, list: SnapshotList) {
    this.#modules = modules;
    this.#pools = modules.directories.pools;
    this.#list = list;
  }

  /** Applies what has been acknowledged. Resolves with a snapshot for which that failed, or null. The pool must be mounted. */
  async catchUp(project: string): Promise<string | null> {
    const backlog = this.#backlogOf(project);
    await backlog.applied;
    const retry = async (): Promise<void> => {
      await backlog.applied;
      const entry = backlog.failed === null ? null : await readJournal(this.#pools.journalOf(project));
      if (entry?.snapshot !== backlog.failed) return;
      backlog.failed = null;
      backlog.applied = this.#recover(project, backlog).catch((error: unknown) => {
        backlog.failed = entry!.snapshot;
        this.#warn(error, "failed to apply an acknowledged round");
      });
      await backlog.applied;
    };
    // The cause, such as a full pool, may have passed.
    if (backlog.failed !== null) await this.#queue.run(retry, project);
    return backlog.failed;
  }

  /** Ends the transfers, and applies what has been acknowledged. */
  async stop(project: string): Promise<void> {
    await Promise.all([this.#regular.end(project, superseded), this.#direct.end(project, superseded)]);
    await this.#backlogs.get(project)?.applied;
  }

  /** For a pool that has been deleted. */
  forget(project: string): void {
    this.#backlogs.delete(project);
  }

  /** The snapshots that this host has durably, once the transfers that are under way have ended. */
  async durable(project: string): Promise<string[]> {
    await this.#direct.end(project, superseded);
    await this.#pools.open(project);
    const backlog = this.#backlogOf(project);
    if (!backlog.hasWritten) await backlog.applied;
    return this.#queue.run(async () => {
      const { pending } = backlog;
      return [...new Set([...(await this.#list.names(project)), ...(pending ? [pending] : [])])];
    }, project);
  }

  receive({ project, snapshot }: RequestOf<"pool-receive">, call: Call): Promise<undefined> {
    return this.#regular.run(project, superseded, call, (own) =>
      this.#inTurn(project, own, async ({ chunks }) => {
        this.#list.release(project, snapshot);
        await this.#apply(project, snapshot, chunks, own.signal);
      }),
    );
  }

  /** Resolves when the snapshot is durable, in the pool or in the journal. */
  receiveDirect({ project, snapshot, skewMs }: PeerRequestOf<"round-send">, call: Call): Promise<undefined> {
    const receive = async ({ whole, chunks }: Received, signal: AbortSignal): Promise<void> => {
      const backlog = this.#backlogOf(project);
      const prune = (): Promise<void> =>
        this.#list
          .pruneUnreported(project, skewMs)
          .catch((error) => this.#warn(error, "failed to delete a snapshot"));
      if (!(await this.#list.names(project)).includes(snapshot)) this.#list.claim(project, snapshot);
      if (whole && (await this.#writeJournal(project, { snapshot, stream: whole }))) {
        backlog.applied = this.#applyEntry(project, backlog, { snapshot, stream: whole }).then(prune);
        return;
      }
      await this.#apply(project, snapshot, chunks, signal);
      backlog.failed = null;
      backlog.applied = prune();
    };
    return this.#direct.run(project, superseded, call, (own) =>
      this.#inTurn(project, own, (received) => receive(received, own.signal)),
    );
  }

  /** A short stream is read before its turn, so a sender that stalls does not block the other kind of round. */
  async #inTurn(
    project: string,
    call: Call,
    work: (received: Received) => Promise<void>,
  ): Promise<undefined> {
    const { registry, machine } = this.#modules.cluster;
    if (standbyIn(registry, project)?.primary === machine) throw conflict(`it is the primary of ${project}`);
    await this.#pools.open(project);
    const received = await readAhead(call);
    await this.#queue.run(async () => {
      await this.#backlogOf(project).applied;
      call.signal.throwIfAborted();
      await work(received);
    }, project);
  }

  /** False if the stream has to be applied first, because that may well fail, or because the host's disk is full. */
  async #writeJournal(project: string, entry: JournalEntry): Promise<boolean> {
    const backlog = this.#backlogOf(project);
    const { freeBytes, totalBytes } = await spaceOf(this.#pools.pathOf(project));
    const isTight = isLowOnSpace({ freeBytes: freeBytes - 4 * entry.stream.length, sizeBytes: totalBytes });
    if (backlog.failed !== null || isTight || (await this.#pools.isReadOnly(project))) return false;
    try {
      await writeJournal(this.#pools.journalOf(project), entry, !backlog.hasWritten);
    } catch {
      return false;
    }
    backlog.hasWritten = true;
    return true;
  }

  #backlogOf(project: string): Backlog {
    const known = this.#backlogs.get(project);
    if (known) return known;
    const backlog: Backlog = { applied: Promise.resolve(), pending: null, failed: null, hasWritten: false };
    this.#backlogs.set(project, backlog);
    backlog.applied = this.#recover(project, backlog).catch((error: unknown) => {
      // The next caller tries again.
      this.#backlogs.delete(project);
      throw error;
    });
    return backlog;
  }

  async #recover(project: string, backlog: Backlog): Promise<void> {
    const entry = await readJournal(this.#pools.journalOf(project));
    if (entry && !covers(await this.#list.names(project), entry.snapshot))
      await this.#applyEntry(project, backlog, entry);
    // The previous agent may have stopped between the removal of a marker and its sync.
    if (!(await this.#pools.isReadOnly(project))) await this.#pools.sync(project);
  }

  async #applyEntry(project: string, backlog: Backlog, { snapshot, stream }: JournalEntry): Promise<void> {
    backlog.pending = snapshot;
    try {
      await this.#apply(project, snapshot, chunksOf([stream]), this.#modules.signal);
    } catch (error) {
      backlog.failed = snapshot;
      if (!this.#modules.signal.aborted) this.#warn(error, "failed to apply an acknowledged round");
    } finally {
      backlog.pending = null;
    }
  }

  async #apply(
    project: string,
    snapshot: string,
    input: AsyncIterable<Buffer>,
    signal: AbortSignal,
  ): Promise<void> {
    const directory = this.#list.directoryOf(project);
    const marker = `${directory}/${snapshot}.partial`;
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const complete = await this.#list.names(project);
    if (complete.includes(snapshot)) {
      // The other kind of round has brought it.
      for await (const _chunk of input) signal.throwIfAborted();
      return;
    }
    await this.#deleteExcept(project, complete);
    await writeFile(marker, "");
    try {
      await runProgram(
        ["btrfs", "receive", "-e", "--chroot", directory],
        { signal, input, isStrict: false },
        this.#modules,
      );
      const info = await subvolumeInfo(`${directory}/${snapshot}`).catch(() => null);
      if (!info?.isReadOnly) throw conflict("the snapshot arrived incomplete");
      // btrfs marks the snapshot as read-only before its data is on disk.
      await this.#pools.sync(project);
      await rm(marker);
    } finally {
      const isComplete = !existsSync(marker);
      if (!isComplete) this.#list.release(project, snapshot);
      await this.#deleteExcept(project, isComplete ? [...complete, snapshot] : complete);
    }
    await this.#pools.sync(project);
  }

  /** The markers go last. */
  #deleteExcept(project: string, kept: readonly string[]): Promise<void> {
    const path = this.#list.directoryOf(project);
    return this.#pools.exclusively(project, async () => {
      const others = (await readdir(path, { withFileTypes: true })).filter(
        ({ name }) => !kept.includes(name),
      );
      await this.#pools.deleteSubvolumes(
        others.flatMap((each) => (each.isDirectory() ? `${path}/${each.name}` : [])),
      );
      for (const { name } of others) await rm(`${path}/${name}`, { force: true });
    });
  }

  #warn(error: unknown, message: string): void {
    this.#modules.logger.warn({ problem: messageOf(error) }, message);
  }
}

async function readAhead({ input, signal }: Call): Promise<Received> {
  const rest = (input ?? chunksOf([]))[Symbol.asyncIterator]();
  const start: Buffer[] = [];
  for (let bytes = 0; bytes <= bufferBytesMax; ) {
    const { done, value } = await unlessAborted(rest.next(), signal);
    if (done) return { whole: Buffer.concat(start), chunks: chunksOf(start) };
    start.push(value);
    bytes += value.length;
  }
  return { whole: null, chunks: chunksOf(start, { [Symbol.asyncIterator]: () => rest }) };
}

async function* chunksOf(
  start: Buffer[],
  rest: AsyncIterable<Buffer> | Buffer[] = [],
): AsyncGenerator<Buffer> {
  yield* start.splice(0);
  yield* rest;
}
