/** Writes a file atomically and durably, in a directory that another user may control. */
import { constants } from "node:fs";
import { type FileHandle, lstat, mkdir, open, readlink, rename, rm } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { AgentError, errnoOf } from "../base/errors.ts";
import { usesProc } from "./proc.ts";
import { syncPath } from "./sync-directory.ts";

/** Following the path would let another user choose where root writes. */
export class UnsafePathError extends AgentError<{
  readonly code: "file.unsafe-path";
  readonly path: string;
}> {
  override readonly name = "UnsafePathError";
  constructor(path: string, problem: string) {
    super(`cannot write through ${path}: ${problem}; choose another path`, {
      code: "file.unsafe-path",
      path,
    });
  }
}

export interface ReplaceOptions {
  readonly mode: number;
  /** Creates missing directories with this mode. */
  readonly directoryMode?: number;
  /** Of the temporary file. */
  readonly suffix?: string;
}

/** As in path_resolution(7). */
const linksMax = 40;

/**
 * Creates a new file and renames it to `path`, so a link at either name is replaced, not followed. After a failure the previous file is
 * unchanged. Throws UnsafePathError, errors of the file system, and what `content` throws.
 */
export async function replaceFile(
  path: string,
  content: string | Uint8Array | ((file: FileHandle) => Promise<void>),
  { mode, directoryMode, suffix = ".tmp" }: ReplaceOptions,
): Promise<void> {
  const [parent, name] = [dirname(resolve(path)), basename(resolve(path))];
  await using directory = usesProc() ? await openDirectory(parent, directoryMode) : null;
  const target = directory ? inside(directory, name) : join(await resolveLinks(parent), name);
  if (!directory && directoryMode !== undefined)
    await mkdir(dirname(target), { recursive: true, mode: directoryMode });
  const temporary = target + suffix;
  await rm(temporary, { force: true });
  await using file = await open(temporary, "wx", mode);
  try {
    await (typeof content === "function" ? content(file) : file.writeFile(content));
    await file.sync();
    await rename(temporary, target);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  await (directory?.sync() ?? syncPath(dirname(target)));
}

/** The path without symbolic links. Its last components need not exist. For root, throws UnsafePathError at another user's link. */
export async function resolveLinks(path: string): Promise<string> {
  if (process.platform === "win32") return resolve(path);
  const names = resolve(path).split("/");
  let resolved = "/";
  for (let links = 0; names.length > 0; ) {
    const next = join(resolved, names.shift()!);
    const found = await lstat(next).catch(() => null);
    if (!found?.isSymbolicLink()) {
      resolved = next;
      continue;
    }
    if (found.uid !== 0 && process.geteuid?.() === 0)
      throw new UnsafePathError(next, `it is a symbolic link that belongs to user ${found.uid}`);
    if (++links > linksMax) throw new UnsafePathError(path, "it has too many levels of symbolic links");
    const target = await readlink(next);
    names.unshift(...target.split("/"));
    if (isAbsolute(target)) resolved = "/";
  }
  return resolved;
}

/** Node has no openat(2). This path stays in the opened directory even if that is renamed or replaced by a link. */
function inside(directory: FileHandle, name = ""): string {
  return join(`/proc/self/fd/${directory.fd}`, name);
}

async function openDirectory(path: string, createMode: number | undefined): Promise<FileHandle> {
  const resolved = await resolveLinks(path);
  const openIt = (): Promise<FileHandle> => open(resolved, constants.O_RDONLY | constants.O_DIRECTORY);
  const directory = await openIt().catch(async (error: unknown) => {
    if (errnoOf(error) !== "ENOENT" || createMode === undefined) throw error;
    await using parent = await openDirectory(dirname(resolved), createMode);
    await mkdir(inside(parent, basename(resolved)), { recursive: true, mode: createMode });
    await parent.sync();
    return await openIt();
  });
  if ((await readlink(inside(directory)).catch(() => null)) === resolved) return directory;
  await directory.close();
  throw new UnsafePathError(path, "it changed while it was opened, or /proc is not mounted");
}
