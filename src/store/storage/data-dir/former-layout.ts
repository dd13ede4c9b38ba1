/**
 * Directories of earlier builds have a member's files in DATA itself, and a file `member` that kept etcd out. They are moved to DATA/member at the
 * first start. It may be broken off at any point, and is then finished by the next: everything is gathered in DATA/member.new first, member.json last.
 */
import { mkdir, rename, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { lockDirectory } from "./lock.ts";
import { type MemberRecord, readMember } from "./member-file.ts";

const files = ["wal", "db", "snap", "reserve", "disk-low", "registered", "forced", "member.json"];

/** The member that an earlier build left in DATA, or null. Changes nothing. */
export async function formerMember(dataDir: string): Promise<MemberRecord | null> {
  const found = await stat(join(dataDir, "member")).catch(() => null);
  if (found?.isDirectory()) return null;
  return (await readMember(dataDir)) ?? (await readMember(gathered(dataDir)));
}

/** Moves it to where it is now looked for. Throws DataDirError `data-dir.locked` while an agent runs on it, or what the file system says. */
export async function moveFormerMember(dataDir: string): Promise<void> {
  const lock = await lockDirectory(dataDir);
  try {
    await mkdir(gathered(dataDir), { mode: 0o700 }).catch(unless("EEXIST"));
    for (const file of files)
      await rename(join(dataDir, file), join(gathered(dataDir), file)).catch(unless("ENOENT"));
    await syncDirectory(gathered(dataDir));
    await unlink(join(dataDir, "member")).catch(unless("ENOENT"));
    await rename(gathered(dataDir), join(dataDir, "member"));
    await syncDirectory(dataDir);
  } finally {
    await lock.release();
  }
}

const gathered = (dataDir: string): string => join(dataDir, "member.new");

function unless(code: string): (error: unknown) => void {
  return (error) => {
    if (errnoOf(error) !== code) throw error;
  };
}
