/**
 * `--wal-dir`: the log of a new member on another disk. The member's directory gets a link to it, so that later starts, and tools, find it
 * without the flag.
 */
import { lstat, readdir, realpath, symlink } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { parseSegmentFile } from "../wal/segment-name.ts";
import { makeWithParents, memberDirectory } from "./data-directory.ts";
import { DataDirError } from "./errors.ts";
import { formerMember } from "./former-layout.ts";

export interface LogPlace {
  /** The log exists already, somewhere else than the flag says. It stays there. */
  readonly isElsewhere: boolean;
  /** To be called when the data directory is open, before its log is. */
  link(): Promise<void>;
}

/** Throws DataDirError; nothing is in `wanted` or the data directory then that was not there. */
export async function placeLog(dataDir: string, wanted: string): Promise<LogPlace> {
  const wal = join(memberDirectory(resolve(dataDir)), "wal");
  const target = resolve(wanted);
  // It is there anyway, or an earlier build has placed it.
  if (target === wal || (await formerMember(resolve(dataDir))) !== null)
    return { isElsewhere: false, async link() {} };
  const found = await lstat(wal).catch(() => null);
  if (found !== null) {
    const actual = await realpath(wal).catch(() => wal);
    const isElsewhere = actual !== (await realpath(target).catch(() => target));
    if (isElsewhere && found.isSymbolicLink()) await assertNoLog(target, wal);
    return { isElsewhere, async link() {} };
  }
  await prepare(target);
  return {
    isElsewhere: false,
    async link() {
      await symlink(await linkTo(target, resolve(dataDir)), wal);
      await syncDirectory(dirname(wal));
    },
  };
}

/** Relative for a log inside the data directory, so that the directory can be moved, and a copy of it uses its own log. */
async function linkTo(target: string, dataDir: string): Promise<string> {
  if (!target.startsWith(`${dataDir}/`)) return target;
  const inside = join(await realpath(dataDir), relative(dataDir, target));
  return relative(await realpath(memberDirectory(dataDir)), inside);
}

/** A log at `target` was moved or copied there. A copy of a member that followed its link would write to the log of the original. */
async function assertNoLog(target: string, link: string): Promise<void> {
  const names = await readdir(target).catch(() => []);
  if (names.every((name) => parseSegmentFile(name) === null)) return;
  throw new DataDirError(
    `${target} contains a write-ahead log, but ${link} points elsewhere; correct --wal-dir or, if this member's log was moved or ` +
      `copied there, run: ln -sfn ${target} ${link}`,
    { code: "data-dir.foreign", path: target },
  );
}

async function prepare(target: string): Promise<void> {
  let names: string[];
  try {
    await makeWithParents(target);
    names = await readdir(target);
  } catch (error) {
    throw new DataDirError(
      `cannot use ${target} for the write-ahead log (${errnoOf(error)}); check its ownership and permissions, or use a different --wal-dir`,
      { code: "data-dir.unusable", path: target },
      { cause: error },
    );
  }
  if (names.every((name) => name === "lost+found")) return;
  throw new DataDirError(`${target} is not empty; set --wal-dir to a dedicated, empty directory`, {
    code: "data-dir.foreign",
    path: target,
  });
}
