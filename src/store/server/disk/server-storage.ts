/**
 * What a member has on its disk, opened in the order that keeps a refusal without traces: the log, then level; then the
 * store is filled from level, and a new member gets its first table of members.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { AgentError } from "../../../base/errors.ts";
import { Index, type MemberId } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { Scope } from "../../../base/scope.ts";
import { GarbageMeter } from "../../../host/garbage-meter.ts";
import { emptyConfiguration, votersOnly } from "../../raft/configuration.ts";
import { Entries } from "../../raft/entries.ts";
import type { Configuration, SnapshotMeta } from "../../raft/entry.ts";
import type { StoreWrite } from "../../state/storage.ts";
import type { Store } from "../../state/store.ts";
import * as wire from "../../state/wire/messages.ts";
import type { DataDirectory } from "../../storage/data-dir/data-directory.ts";
import { realSnapshotDisk } from "../../storage/snapshot/disk.ts";
import { SnapshotFiles } from "../../storage/snapshot/snapshot-files.ts";
import type { ClusterIdentity } from "../identity.ts";
import { type ServerMeters, timed } from "../maintenance/server-meters.ts";
import type { RecoveredLog, ServerParts } from "../server-parts.ts";
import { openState } from "./open-state.ts";
import { openDisks } from "./server-disks.ts";
import type { StorageSlot } from "./storage-slot.ts";

/** Why a member cannot be opened; the message names the path and what to do. */
export class ServerError extends AgentError<
  | { readonly code: "server.state-missing"; readonly path: string }
  /** The log ends before entries that the state has: it has lost what this member had acknowledged. */
  | { readonly code: "server.log-behind"; readonly path: string }
  /** The state says that this member was removed from the cluster. */
  | { readonly code: "server.removed"; readonly path: string }
  /** `--initial-corrupt-check`: other members, by id, have other data at this revision. */
  | { readonly code: "server.corrupt"; readonly revision: number; readonly peers: readonly string[] }
> {
  override readonly name = "ServerError";
}

/** Opens log, level and snapshot files; the log is closed with the scope. Throws what `openState` throws. */
export async function openStorage(
  data: DataDirectory,
  identity: ClusterIdentity,
  modules: {
    scope: Scope;
    logger: Logger;
    clock: Clock;
    fatal: (error: unknown) => void;
    meters: Pick<ServerMeters, "commitSeconds">;
  },
): Promise<Omit<ServerParts, "peers">> {
  const { scope, logger, clock, fatal } = modules;
  const disks = await openDisks(data, { clock, logger: logger.child({ module: "disk" }) });
  scope.defer(() => disks.all.close());
  const snapshots = await SnapshotFiles.open(
    { directory: data.snap, clusterId: identity.clusterId, self: identity.memberId },
    { disk: realSnapshotDisk, clock, logger: logger.child({ module: "snap" }) },
  );
  const { log, ...state } = await openState(data, identity, {
    files: snapshots,
    level: {
      logger: logger.child({ module: "level" }),
      timed: timed(clock, modules.meters.commitSeconds),
      room: (bytes, waiting) => disks.data.room(bytes, waiting),
      outOfSpace: () => disks.data.writeFailed(),
      full: (bytes) => disks.data.full(bytes),
      diskIsLow: () => disks.data.isLow,
      failed: fatal,
    },
    wal: { logger: logger.child({ module: "wal" }), room: disks.log, garbage: new GarbageMeter(2 * 2 ** 20) },
    logger,
  });
  scope.defer(() => log.close());
  return { log, ...state, snapshots, disk: disks.all, paths: { data: data.path, state: data.db } };
}

/** Makes sure that log and state belong together, and joins what a crash left apart. Throws ServerError. */
export async function joinLogAndState(parts: Omit<ServerParts, "peers">): Promise<RecoveredLog> {
  const { recovered, database, paths } = parts;
  assertLogAndStateJoin(paths.state, recovered, database.appliedIndex);
  const joined = await joinReceived(parts);
  assertLogReachesState(paths.state, joined, database.appliedIndex);
  return joined;
}

async function joinReceived(parts: Omit<ServerParts, "peers">): Promise<RecoveredLog> {
  const { log, recovered, database } = parts;
  const { received } = database;
  if (received === null || received.index <= recovered.snapshot.index) return recovered;
  // A crash came between installing a received snapshot and recording it in the log: record it now.
  await log.recordSnapshot(received);
  const covered = received.index - recovered.snapshot.index;
  const isSameHistory = recovered.entries.at(covered - 1)?.term === received.term;
  const entries = isSameHistory ? recovered.entries.slice(covered) : Entries.none;
  return { ...recovered, snapshot: received, entries };
}

/** The state may be ahead of the log's snapshot, never behind it: then a part of it was lost. Throws ServerError. */
function assertLogAndStateJoin(path: string, recovered: RecoveredLog, applied: Index): void {
  const { index } = recovered.snapshot;
  const advice =
    "restore it, or remove the member from the cluster, empty its data directory and add it again";
  if (applied < index) {
    const problem = `${path} is at index ${applied}, but the log starts after index ${index}: the entries in between are missing; ${advice}`;
    throw new ServerError(problem, { code: "server.state-missing", path });
  }
}

/**
 * Nothing is applied before it is durable in the log, so a log that ends earlier has lost what this member had acknowledged, be
 * it to clients or to the leader; a vote may be gone with it (docs/internals/format-wal.md). Throws ServerError.
 */
function assertLogReachesState(path: string, recovered: RecoveredLog, applied: Index): void {
  const last = recovered.snapshot.index + recovered.entries.length;
  if (applied <= last) return;
  const problem =
    `${path} is at index ${applied}, but the log ends at index ${last}: the disk lost log entries that had been synced. Remove ` +
    "the member from the cluster, empty its data directory and add it again; restore a single-member cluster from a snapshot " +
    "(docs/guide/disaster-recovery.md)";
  throw new ServerError(problem, { code: "server.log-behind", path });
}

/** Takes all rows of level into the store, in slices. `each` hears of every slice. */
export async function loadStore(
  store: Store,
  storage: StorageSlot,
  each: () => void = () => {},
): Promise<void> {
  const brief = storage.current.takeBriefRows?.() ?? null;
  for await (const rows of brief ?? storage.current.rows()) {
    store.load(rows, { areBrief: brief !== null });
    each();
    if (brief !== null) await nextTurn();
  }
  while (store.settle()) {
    each();
    await nextTurn();
  }
  store.loaded(storage.current.appliedIndex);
}

/** A member that was removed stays away for good (etcd.md 17.5). Throws ServerError. */
export function assertMember(store: Store, self: MemberId, path: string): void {
  if (!store.members.isRemoved(self)) return;
  const problem = `${path} belongs to a member that was removed from its cluster; empty the directory and add the member again`;
  throw new ServerError(problem, { code: "server.removed", path });
}

/**
 * A new cluster's members are those of --initial-cluster; every member starts from the same table. One that joins knows from
 * the others whom to talk to, until the log or a snapshot tells.
 */
export function bootstrap(store: Store, storage: StorageSlot, identity: ClusterIdentity): void {
  if (store.members.list().length > 0) return;
  const writes: StoreWrite[] = [];
  store.bootstrapMembers(
    identity.members.map(({ id, peerUrls, isLearner = false }) =>
      wire.Member.create({ ID: id, peerURLs: [...peerUrls], isLearner }),
    ),
    writes,
  );
  storage.write(writes, Index(0));
}

/** Who votes: what the log's snapshot says, or --initial-cluster at the first start; a member that joined is told by the log. */
export function initialConfiguration(snapshot: SnapshotMeta, identity: ClusterIdentity): Configuration {
  if (snapshot.configuration.voters.length > 0) return snapshot.configuration;
  if (identity.joined) return emptyConfiguration;
  return votersOnly(identity.members.map((member) => member.id));
}
