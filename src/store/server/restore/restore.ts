/**
 * Makes the data directory of a member of a new cluster from a snapshot file, ours or etcd's (etcd.md 17.7). What was in the store
 * stays with its revisions, leases, users and roles; who is in the cluster comes from the flags, and the log begins anew: with a
 * snapshot at entry 1 of term 1, the same on every member that is restored from the same file.
 *
 * So what the file held is in the ids, together with the token. Raft could not tell a member that was restored from another file, or
 * begun empty because somebody forgot to restore it: their logs look alike, and it would take them for equal. Of another cluster they
 * are refused at the first word.
 *
 * Everything is built in a staging directory (place.ts), so that a server never starts on half of it.
 */
import { symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { AgentError, errnoOf } from "../../../base/errors.ts";
import { Index, Term } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { votersOnly } from "../../raft/configuration.ts";
import { Entries } from "../../raft/entries.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { restoredRows } from "../../state/etcd-file/restored-rows.ts";
import { idKey, Table } from "../../state/tables.ts";
import { Member } from "../../state/wire/messages.ts";
import { memberDirectory, openDataDirectory } from "../../storage/data-dir/data-directory.ts";
import { Generations } from "../../storage/level/generations.ts";
import { LevelStorage } from "../../storage/level/level-storage.ts";
import type { Row } from "../../storage/level/stream-format.ts";
import { Wal } from "../../storage/wal/wal.ts";
import { type ClusterIdentity, clusterIdentity } from "../identity.ts";
import type { InitialMember } from "../initial-cluster.ts";
import { RestoreError } from "./errors.ts";
import { type Place, placeFor } from "./place.ts";
import { meant, SnapshotFile } from "./snapshot-file.ts";

export interface RestoreOptions {
  /** The snapshot. */
  readonly file: string;
  /** Must not exist, or be empty. */
  readonly dataDir: string;
  /** Where the log is to be, of which the data directory then has a link; must not exist, or be empty. null: in the data directory. */
  readonly walDir: string | null;
  readonly name: string;
  readonly initialCluster: readonly InitialMember[];
  readonly clusterToken: string;
  readonly skipHashCheck: boolean;
  /** Added to the newest revision; see restored-rows.ts. */
  readonly bumpRevisions: number;
}

/** What was made. */
export interface RestoredMember extends ClusterIdentity {
  readonly name: string;
  readonly dataDir: string;
  /** Rows of the store. */
  readonly rows: number;
}

/** Where the log of a restored cluster begins. */
const firstIndex = Index(1);
const firstTerm = Term(1);
/** Rows handed over at a time: of the largest values they are some hundred megabytes. */
const sliceRows = 128;

/** Throws RestoreError, DataDirError or StorageError; nothing is left behind then. */
export async function restoreSnapshot(
  options: RestoreOptions,
  modules: { readonly logger: Logger },
): Promise<RestoredMember> {
  const { name, dataDir } = options;
  const directory = resolve(dataDir);
  const file = SnapshotFile.open(options.file);
  let place: Place | null = null;
  let log: Place | null = null;
  try {
    // Before the checksum, which takes long: from here on an interruption leaves a mark.
    place = await placeFor(directory, "--data-dir");
    log = await placeOfLog(place, options.walDir);
    if (!options.skipHashCheck) file.verify();
    file.assertEtcd();
    const contents = `${file.digest().toString("hex")}+${options.bumpRevisions}`;
    const token = `${options.clusterToken} ${contents}`;
    const identity = clusterIdentity(name, options.initialCluster, token);
    const rows = await fill({ data: place.aside, log: log?.aside }, file, identity, options, modules);
    if (log !== null) {
      const member = memberDirectory(place.aside);
      await symlink(log.directory, join(member, "wal"));
      await syncDirectory(member);
      await log.settle();
    }
    await place.settle();
    await Promise.allSettled([log?.finish(), place.finish()]);
    return { ...identity, name, dataDir, rows };
  } catch (error) {
    await log?.clear().catch(() => {});
    await place?.clear().catch(() => {});
    throw meant(options.file, unwritable(directory, error));
  } finally {
    file.close();
  }
}

/** A log inside the data directory needs no place of its own. */
async function placeOfLog(data: Place, walDir: string | null): Promise<Place | null> {
  if (walDir === null) return null;
  const directory = resolve(walDir);
  if (`${directory}/`.startsWith(`${data.directory}/`)) return null;
  return placeFor(directory, "--wal-dir", data);
}

async function fill(
  places: { readonly data: string; readonly log: string | undefined },
  file: SnapshotFile,
  identity: ClusterIdentity,
  options: RestoreOptions,
  { logger }: { readonly logger: Logger },
): Promise<number> {
  const data = await openDataDirectory(places.data, { ...identity, name: options.name, start: identity });
  try {
    const meta: SnapshotMeta = {
      index: firstIndex,
      term: firstTerm,
      configuration: votersOnly(identity.members.map((member) => member.id)),
    };
    const generations = await Generations.open(data.db);
    const { rows } = await LevelStorage.fill(
      { path: await generations.incoming(), meta },
      slices(file, identity, options),
    );
    await generations.install();
    const { wal } = await Wal.open({ directory: places.log ?? data.wal, metadata: identity }, { logger });
    try {
      await wal.append({
        hardState: { term: firstTerm, vote: null, commit: Index(0) },
        entries: Entries.none,
        sync: true,
      });
      await wal.recordSnapshot(meta);
    } finally {
      await wal.close();
    }
    return rows;
  } finally {
    await data.close();
  }
}

/** Everything that the new store holds. */
function* slices(
  file: SnapshotFile,
  identity: ClusterIdentity,
  { bumpRevisions }: RestoreOptions,
): Generator<readonly Row[]> {
  let slice: Row[] = identity.members.map(({ id, peerUrls }) => [
    idKey(Table.member, id),
    Member.encode({ ID: id, peerURLs: [...peerUrls] }),
  ]);
  for (const row of restoredRows((bucket) => file.entries(bucket), { revisions: bumpRevisions })) {
    slice.push(row);
    if (slice.length < sliceRows) continue;
    yield slice;
    slice = [];
  }
  yield slice;
}

/** What the file system refused while the directory was made; other errors as they are. */
function unwritable(path: string, cause: unknown): unknown {
  const errno = errnoOf(cause);
  if (cause instanceof AgentError || errno === undefined || !/^E[A-Z0-9]+$/.test(errno)) return cause;
  return new RestoreError(
    `cannot create ${path} (${errno}); check disk space, ownership and permissions, or use a different --data-dir`,
    { code: "restore.unwritable", path },
    { cause },
  );
}
