/** Making names durable. */
import fs from "node:fs";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";
import { errnoOf } from "../base/errors.ts";

/**
 * Makes names created in, renamed in, and removed from `directory` durable. Throws what the file system says. Only the sync goes to the
 * thread pool: the directory was just used, so it is cached, and a busy event loop makes each trip slow.
 */
export async function syncDirectory(directory: string): Promise<void> {
  const descriptor = fs.openSync(directory, "r");
  try {
    await promisify(fs.fsync)(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}

/**
 * Makes a file or directory durable, and the directories above it, which may be new too. Does nothing for a name that is missing or
 * unreadable, or that its system cannot sync. Throws other errors of the file system.
 */
export async function syncPath(path: string): Promise<void> {
  for (const each of withAncestors(path)) await syncDirectory(each).catch(ignoreUnsupported);
}

/** Blocks, so it is only for commands, and for files that the agent writes when it starts. */
export function syncPathBlocking(path: string): void {
  for (const each of withAncestors(path)) {
    let descriptor: number | undefined;
    try {
      descriptor = fs.openSync(each, "r");
      fs.fsyncSync(descriptor);
    } catch (error) {
      ignoreUnsupported(error);
    } finally {
      if (descriptor !== undefined) fs.closeSync(descriptor);
    }
  }
}

function withAncestors(path: string): string[] {
  const full = resolve(path);
  return dirname(full) === full ? [full] : [full, ...withAncestors(dirname(full))];
}

function ignoreUnsupported(error: unknown): void {
  if (!["ENOENT", "EACCES", "EPERM", "EISDIR", "EINVAL", "ENOTSUP", "EROFS"].includes(errnoOf(error) ?? ""))
    throw error;
}
