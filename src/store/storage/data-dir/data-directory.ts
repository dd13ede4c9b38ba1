/**
 * What a member keeps: DATA/member/{member.json, lock, wal/, db/, snap/}, mode 0700. Everything is checked before
 * anything is written, so a wrong --data-dir leaves no trace. Place in the map: host/, opened first by agent/agent.
 */
import { mkdir, readdir, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import { type ClusterId, hex, type MemberId } from "../../../base/ids.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { isNoSpace } from "../no-space.ts";
import { DataDirError } from "./errors.ts";
import { formerMember, moveFormerMember } from "./former-layout.ts";
import { keepEtcdOut } from "./keep-etcd-out.ts";
import { lockDirectory } from "./lock.ts";
import { type MemberRecord, readMember, type StartRecord, writeMember } from "./member-file.ts";

/** Who the caller is. Ids that are left out are taken from the directory, which must hold a member then. */
export interface DataDirIdentity {
  readonly clusterId?: ClusterId;
  readonly memberId?: MemberId;
  readonly name: string;
  /** What a new member begins with. */
  readonly start?: StartRecord;
}

/** An open data directory. `path` is where the member's files are in it; `wal` is made by Wal.open, `db` by Generations.open, `snap` by SnapshotFiles.open. */
export interface DataDirectory {
  readonly path: string;
  readonly member: MemberRecord;
  /** True if this call made the member. */
  readonly created: boolean;
  readonly wal: string;
  readonly db: string;
  readonly snap: string;
  close(): Promise<void>;
}

/**
 * Where the member's files are: DATA/member, as etcd's. Operators and charts ask for that directory to learn whether there are data, remove it
 * to begin anew, and move a restored one to its place. What else is in DATA is the host's.
 */
export function memberDirectory(dataDir: string): string {
  return join(dataDir, "member");
}

/** `snapshot restore` builds its files in a directory with this prefix (store/server/restore/place.ts). */
export const restoreStagingPrefix = ".restore-";

export function isRestoreStaging(name: string): boolean {
  return name.startsWith(restoreStagingPrefix) && /-[0-9a-f]{12}$/.test(name);
}

/** The member that `path` holds, or null for a directory without one, empty or not existing. Creates nothing. */
export async function inspect(path: string): Promise<MemberRecord | null> {
  const former = await formerMember(path);
  if (former !== null) return former;
  const place = memberDirectory(path);
  const entries = await list(place);
  const member = await readMember(place);
  if (member === null && entries.includes("db")) {
    const missing = join(place, "member.json");
    throw new DataDirError(
      `${missing} is missing, but member data exists; restore the file, or remove ${place}`,
      {
        code: "data-dir.damaged",
        path: missing,
      },
    );
  }
  if (member === null && (entries.includes("snap") || entries.includes("wal"))) {
    throw new DataDirError(
      `${path} contains data in etcd's format; to migrate, run etcdctl snapshot save FILE while etcd is running, then ` +
        "create a new data directory with agent snapshot restore FILE",
      { code: "data-dir.foreign", path },
    );
  }
  const staging = member === null ? (await list(path)).find(isRestoreStaging) : undefined;
  if (staging !== undefined) {
    throw new DataDirError(
      `${path} contains an unfinished snapshot restore; run snapshot restore again, or remove ${join(path, staging)} to start with an empty store`,
      { code: "data-dir.restoring", path },
    );
  }
  return member;
}

/** Opens `path`, making it if it does not exist. Throws DataDirError; nothing was changed then, except by `unusable`. */
export async function openDataDirectory(path: string, identity: DataDirIdentity): Promise<DataDirectory> {
  const directory = resolve(path);
  check(directory, await inspect(directory), identity);
  if ((await formerMember(directory)) !== null) await moveFormerMember(directory);
  const place = memberDirectory(directory);
  await makeDirectory(place);
  const lock = await lockDirectory(place);
  try {
    // Again, under the lock: two first starts may have come at once.
    const found = await inspect(directory);
    const member = check(directory, found, identity);
    if (found === null) await writeMember(place, member);
    await keepEtcdOut(place);
    return {
      path: place,
      member,
      created: found === null,
      wal: join(place, "wal"),
      db: join(place, "db"),
      snap: join(place, "snap"),
      close: () => lock.release(),
    };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** The member that the directory holds or will hold. Throws DataDirError. */
function check(path: string, found: MemberRecord | null, identity: DataDirIdentity): MemberRecord {
  const { clusterId, memberId, name, start } = identity;
  if (found === null) {
    if (clusterId !== undefined && memberId !== undefined) {
      return { clusterId, memberId, name, ...(start ? { start } : {}) };
    }
    throw new DataDirError(
      `${path} contains no member data; set --initial-cluster to create or join a cluster`,
      {
        code: "data-dir.empty",
        path,
      },
    );
  }
  if (clusterId !== undefined && clusterId !== found.clusterId) {
    const holds = `cluster ${hex(found.clusterId)}`;
    throw foreign(path, { holds, wanted: `cluster ${hex(clusterId)}` }, remedyFor(found, name));
  }
  if (memberId !== undefined && memberId !== found.memberId) {
    const holds = `member ${hex(found.memberId)} ("${found.name}")`;
    throw foreign(path, { holds, wanted: `member ${hex(memberId)} ("${name}")` }, remedyFor(found, name));
  }
  return found;
}

/** A member that began with a record of its cluster is known by its name alone (store/server/membership/identify.ts). */
function remedyFor(found: MemberRecord, name: string): string {
  return found.start !== undefined && found.name !== name
    ? `start with --name ${found.name}`
    : "start with the flags it was created with";
}

function foreign(
  path: string,
  { holds, wanted }: { readonly holds: string; readonly wanted: string },
  remedy: string,
): DataDirError {
  return new DataDirError(
    `${path} belongs to ${holds}, not to ${wanted}; ${remedy}, or use a different --data-dir`,
    { code: "data-dir.foreign", path },
  );
}

async function list(path: string): Promise<string[]> {
  try {
    return await readdir(path);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return [];
    throw unusable(path, error);
  }
}

export async function makeDirectory(path: string): Promise<void> {
  try {
    await makeWithParents(path);
    if ((await stat(path)).isDirectory()) return;
  } catch (error) {
    throw unusable(path, error);
  }
}

/** Step by step: Node's own recursive mkdir never returns where the file system answers ENOENT for the parent's child (/proc). */
export async function makeWithParents(path: string): Promise<void> {
  if ((await stat(path).catch(() => null)) !== null) return;
  const parent = dirname(path);
  await makeWithParents(parent);
  await mkdir(path, { mode: 0o700 });
  await syncDirectory(parent);
}

export function unusable(path: string, cause: unknown): DataDirError {
  const advice = isNoSpace(cause) ? "free some disk space or inodes" : "check its ownership and permissions";
  return new DataDirError(
    `cannot use ${path} as the data directory (${errnoOf(cause)}); ${advice}, or use a different --data-dir`,
    { code: "data-dir.unusable", path },
    { cause },
  );
}
