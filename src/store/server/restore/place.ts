/**
 * Where a restored data directory, or the log of one, is built: in a staging directory inside it, from which the finished files are renamed.
 * A data directory has one entry to rename, `member`. After an interrupted restore the staging directory remains: it keeps a server from
 * starting there with an empty store (storage/data-dir), and the next restore takes it over.
 */
import { randomBytes } from "node:crypto";
import { readdir, rename, rm, rmdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { resolveLinks } from "../../../host/replace-file.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import {
  isRestoreStaging,
  makeWithParents,
  restoreStagingPrefix,
} from "../../storage/data-dir/data-directory.ts";
import { DataDirError } from "../../storage/data-dir/errors.ts";
import { type DirectoryLock, lockDirectory } from "../../storage/data-dir/lock.ts";
import { RestoreError } from "./errors.ts";

/** What mkfs puts at the root of an empty file system, and what is in a data directory besides the member's files (docs/reference/files-and-ports.md). */
const notOfTheMember = new Set([
  ...["lost+found", "fixtures", "incarnation", "machine-id"],
  ...["run", "unit-logs", "unit-timers", "usage", "usage-copies"],
]);

export interface Place {
  /** The directory that is wanted, an absolute path. */
  readonly directory: string;
  /** The directory to fill. */
  readonly aside: string;
  /** Moves the files, which must be complete and durable, into `directory`. */
  settle(): Promise<void>;
  /** Removes the staging directory, once every place of the restore has settled. */
  finish(): Promise<void>;
  /** Undoes everything, also after `settle`. The remains of an earlier restore go on marking the directory. */
  clear(): Promise<void>;
}

/**
 * Makes the staging directory. Throws RestoreError unless `directory`, which `flag` named, is empty, does not exist, or holds only the
 * remains of an interrupted restore. For the place of a log, `data` is the place of its data directory.
 */
export async function placeFor(directory: string, flag: string, data?: Place): Promise<Place> {
  await resolveLinks(directory).catch((cause: unknown) => {
    throw new RestoreError(
      `${flag}: ${messageOf(cause)}`,
      { code: "restore.unwritable", path: directory },
      { cause },
    );
  });
  const names = await namesIn(directory, flag);
  const found = (names ?? []).filter((name) => !notOfTheMember.has(name));
  const staging = data
    ? basename(data.aside)
    : (found.find(isRestoreStaging) ?? restoreStagingPrefix + randomBytes(6).toString("hex"));
  // The same name in both directories shows that a log was moved into place for data that never were.
  const isUnfinishedLog = data !== undefined && found.includes(staging);
  if (!isUnfinishedLog && !found.every(isRestoreStaging)) {
    throw new RestoreError(
      `${directory} is not empty; set ${flag} to a new or empty directory, or move this one aside`,
      { code: "restore.not-empty", path: directory },
    );
  }
  const aside = join(directory, staging);
  await makeWithParents(aside);
  const lock = await lockStaging(aside, directory);
  const contents = async (): Promise<string[]> => (await readdir(aside)).filter((name) => name !== "lock");
  await removeAll(aside, await contents());
  await removeAll(
    directory,
    found.filter((name) => name !== staging),
  );
  const moved: string[] = [];
  return {
    directory,
    aside,
    async settle() {
      for (const name of await contents()) {
        await rename(join(aside, name), join(directory, name));
        moved.push(name);
      }
      await syncDirectory(directory);
    },
    async finish() {
      await lock.release();
      await removeAll(directory, [staging]);
    },
    async clear() {
      await removeAll(directory, moved);
      await removeAll(aside, await contents());
      await lock.release();
      if (!found.includes(staging)) await rmdir(aside);
      if (names === null) await rmdir(directory);
    },
  };
}

async function lockStaging(aside: string, directory: string): Promise<DirectoryLock> {
  try {
    return await lockDirectory(aside);
  } catch (cause) {
    if (!(cause instanceof DataDirError)) throw cause;
    const problem = `another snapshot restore is writing to ${directory}; wait for it to finish, or stop it`;
    throw new RestoreError(problem, { code: "restore.not-empty", path: directory }, { cause });
  }
}

async function removeAll(directory: string, names: readonly string[]): Promise<void> {
  for (const name of names) await rm(join(directory, name), { recursive: true, force: true });
}

/** Null if the directory does not exist. Throws RestoreError. */
async function namesIn(directory: string, flag: string): Promise<string[] | null> {
  try {
    return await readdir(directory);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return null;
    const problem = `cannot read ${directory} (${errnoOf(error)}); set ${flag} to another directory`;
    throw new RestoreError(problem, { code: "restore.not-empty", path: directory }, { cause: error });
  }
}
