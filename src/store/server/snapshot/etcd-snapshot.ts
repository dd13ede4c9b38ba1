/**
 * Maintenance.Snapshot (etcd.md 8.6): the state at one moment as an etcd database file, in pieces that the client pulls,
 * while writes go on. Rows come from a view of level, `store/etcd-file` says what stands in etcd's buckets, `storage/bbolt` lays
 * out the pages. What a snapshot holds is the view, and a few pages. History is read once: the store knows what it takes at most.
 */
import { createHash } from "node:crypto";
import { messageOf } from "../../../base/errors.ts";
import { type Index, Instant, type Term } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { Configuration } from "../../raft/entry.ts";
import type { Raft } from "../../raft/raft.ts";
import { KvError } from "../../state/errors.ts";
import {
  type EtcdEntry,
  type EtcdFileFacts,
  rowBuckets,
  smallBuckets,
  smallTables,
} from "../../state/etcd-file/buckets.ts";
import { entriesBytesMax, entryKeyBytesMax } from "../../state/etcd-file/revision-entry.ts";
import type { HistorySize } from "../../state/mvcc/compaction.ts";
import type { Store } from "../../state/store.ts";
import { Table } from "../../state/tables.ts";
import { SnapshotResponse } from "../../state/wire/admin-messages.ts";
import { elementBytes } from "../../storage/bbolt/page.ts";
import { type BucketSource, planFile, writeFile } from "../../storage/bbolt/write.ts";
import { DigestThread } from "../../storage/digest/digest-thread.ts";
import type { StateView } from "../server-parts.ts";

/** Snapshots under way at once: each makes level keep old rows. Beyond it `kv.too-many-requests`. */
const snapshotsOpenMax = 4;
/** A client that takes no piece for so long has lost its snapshot. */
const idleMaxMs = 120_000;
/** A file of so many bytes is summed up by a thread. */
const threadBytesMin = 32 * 1024 * 1024;
/** Of every blob but the last two, as etcd's. */
const blobBytes = 32 * 1024;

export interface EtcdSnapshotOptions {
  /** As etcd stores it, `3.5.0`; also the version that the pieces carry. */
  readonly clusterVersion: string;
}

export interface EtcdSnapshotModules {
  readonly view: () => Promise<StateView>;
  readonly store: Pick<Store, "history" | "revision">;
  /** Term and configuration at a log entry that was applied a moment ago. */
  readonly raftAt: (index: Index) => { readonly term: Term; readonly configuration: Configuration };
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long a whole snapshot took. */
  readonly seconds?: (seconds: number) => void;
}

export class EtcdSnapshots {
  readonly #options: EtcdSnapshotOptions;
  readonly #modules: EtcdSnapshotModules;
  /** A set, because an abandoned snapshot is released twice. */
  readonly #open = new Set<symbol>();

  constructor(options: EtcdSnapshotOptions, modules: EtcdSnapshotModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /**
   * Pieces in order; the blob of each may be overwritten when the next is asked for. Throws KvError: too many at once, or the
   * state was replaced or closed meanwhile.
   */
  async *pieces(): AsyncGenerator<SnapshotResponse, void, undefined> {
    const { clock, logger, seconds } = this.#modules;
    if (this.#open.size >= snapshotsOpenMax) throw new KvError("kv.too-many-requests");
    const id = Symbol();
    this.#open.add(id);
    const started = clock.now();
    try {
      const { deleted } = this.#modules.store.history;
      const view = await this.#modules.view();
      const abandon = (): void => {
        // Nobody else can end a snapshot that waits to be pulled, so what it holds is taken from it.
        this.#open.delete(id);
        view.close().catch((error) => logger.warn({ error: messageOf(error) }, "failed to close snapshot"));
      };
      try {
        const buckets = await bucketsOf(view, this.#facts(view), this.#historyMax(deleted));
        const bytes = yield* this.#stream(buckets, abandon);
        const ms = Math.round(clock.now() - started);
        logger.info({ index: view.appliedIndex, bytes, ms }, "sent database snapshot");
        seconds?.(ms / 1000);
      } finally {
        await view.close();
      }
    } catch (cause) {
      if (cause instanceof KvError) throw cause;
      throw new KvError("kv.unavailable", "the snapshot stream was aborted", { cause });
    } finally {
      this.#open.delete(id);
    }
  }

  /** Calls `abandon` if the reader goes silent, because it would otherwise hold the view for ever. */
  async *#stream(
    buckets: readonly BucketSource[],
    abandon: () => void,
  ): AsyncGenerator<SnapshotResponse, number, undefined> {
    const { clusterVersion } = this.#options;
    const { clock } = this.#modules;
    const plan = await planFile(buckets);
    const thread = plan.bytes < threadBytesMin ? null : await DigestThread.start();
    const sum = thread ?? createHash("sha256");
    let left = plan.bytes;
    try {
      for await (const blob of blobs(writeFile(buckets, plan))) {
        await sum.update(blob);
        left -= blob.length;
        const idle = clock.at(Instant(clock.now() + idleMaxMs), abandon);
        try {
          yield SnapshotResponse.create({ remaining_bytes: left, blob, version: clusterVersion });
        } finally {
          idle.cancel();
        }
      }
      const blob = await sum.digest();
      yield SnapshotResponse.create({ remaining_bytes: 0, blob, version: clusterVersion });
    } finally {
      await thread?.close();
    }
    return plan.bytes;
  }

  /** What history takes at most in a view that was opened after `deleted` was. */
  #historyMax(deleted: HistorySize): BucketSource["atMost"] {
    const { history, revision } = this.#modules.store;
    const rows = history.made.rows - deleted.rows;
    const size = { rows, bytes: history.made.bytes - deleted.bytes };
    // An entry that is applied in steps writes rows of a revision that is not there yet.
    const bytes = entriesBytesMax(size, revision + 1) + rows * elementBytes;
    return { bytes, keyBytes: entryKeyBytesMax };
  }

  #facts(view: StateView): EtcdFileFacts {
    const { term, configuration } = this.#modules.raftAt(view.appliedIndex);
    return {
      index: view.appliedIndex,
      term,
      voters: configuration.voters,
      learners: configuration.learners,
      clusterVersion: this.#options.clusterVersion,
    };
  }
}

/** See `EtcdSnapshotModules.raftAt`. Level is never behind the start of raft's log, so it knows the entry. */
export function raftAt(raft: Raft, index: Index): { term: Term; configuration: Configuration } {
  return { term: raft.log.knownTermAt(index) ?? raft.term, configuration: raft.configurations.at(index) };
}

/** Every bucket that etcd expects, over the same view. */
async function bucketsOf(
  view: StateView,
  facts: EtcdFileFacts,
  historyMax: BucketSource["atMost"],
): Promise<BucketSource[]> {
  const rows = [];
  for (const table of smallTables) for await (const slice of view.table(table)) rows.push(...slice);
  const small = [...smallBuckets(rows, facts)].map(([name, entries]): BucketSource => {
    return { name, entries: () => inOneSlice(entries) };
  });
  const large = rowBuckets.map(({ name, table, entry }): BucketSource => {
    async function* entries(): AsyncGenerator<EtcdEntry[]> {
      for await (const slice of view.table(table)) yield slice.map(([key, row]) => entry(key, row));
    }
    return { name, entries, ...(table === Table.revision && historyMax ? { atMost: historyMax } : {}) };
  });
  return [...small, ...large];
}

async function* inOneSlice(entries: readonly EtcdEntry[]): AsyncGenerator<readonly EtcdEntry[]> {
  yield entries;
}

/** The same bytes in pieces of `blobBytes`, the last may be shorter; like those they come from, good until the next is asked for. */
async function* blobs(pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  const begun = Buffer.alloc(blobBytes);
  let bytes = 0;
  for await (const piece of pieces) {
    let at = 0;
    if (bytes > 0) {
      at = piece.copy(begun, bytes);
      bytes += at;
      if (bytes < blobBytes) continue;
      yield begun;
    }
    for (; piece.length - at >= blobBytes; at += blobBytes) yield piece.subarray(at, at + blobBytes);
    bytes = piece.copy(begun, 0, at);
  }
  if (bytes > 0) yield begun.subarray(0, bytes);
}
