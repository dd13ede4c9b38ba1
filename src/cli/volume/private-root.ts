/**
 * Only its owner can enter an exported directory, so the files in it can keep their owners, set-user-ID bits and capabilities. The tar
 * header of the volume's own root is kept in an extended attribute, from which an import restores it.
 */
import { constants } from "node:fs";
import { type FileHandle, lstat, open, opendir, readdir, stat } from "node:fs/promises";
import { usesProc } from "../../host/proc.ts";
import { resolveLinks } from "../../host/replace-file.ts";
import { failure } from "../errors.ts";

type Archive = AsyncIterable<Uint8Array>;

/** Its value is the exporting user's ID in four bytes, big-endian, and the header. */
export const rootAttribute = "user.argosy.root";
const blockBytes = 512;
/** As in xattr(7). */
const attributeBytesMax = 65_536;

/** With /proc, valid even if another user renames the directory, and as the `cwd` of a child, which enters it before the descriptor is closed. */
export function pathOf(directory: FileHandle, path: string): string {
  return usesProc() ? `/proc/self/fd/${directory.fd}` : path;
}

/** Opens an empty directory, and closes it to other users. Throws CliError, UnsafePathError, and errors of the file system. */
export async function openPrivate(path: string, name: string): Promise<FileHandle> {
  const directory = await open(await resolveLinks(path), constants.O_DIRECTORY | constants.O_NOFOLLOW);
  const self = process.geteuid!();
  const assertEmpty = async (): Promise<void> => {
    if ((await readdir(pathOf(directory, path))).length > 0)
      throw failure(`${name} is not empty; export to a new or empty directory`);
  };
  try {
    await assertEmpty();
    // Some file systems ignore these calls, so only the result counts.
    await directory.chown(self, -1).catch(() => {});
    await directory.chmod(0o700).catch(() => {});
    const { uid, mode } = await directory.stat();
    if (uid !== self || (mode & 0o077) !== 0)
      throw failure(`cannot make ${name} private; export to a directory that you own, or to a .tar file`);
    await assertEmpty();
    return directory;
  } catch (error) {
    await directory.close();
    throw error;
  }
}

/** False if the file system cannot store it. */
export async function saveRoot(directory: FileHandle, header: Buffer): Promise<boolean> {
  const value = Buffer.concat([Buffer.alloc(4), header]);
  value.writeUInt32BE(process.geteuid!());
  const set = await libcFunction("int fsetxattr(int, const char *, const void *, size_t, int)");
  return set(directory.fd, rootAttribute, value, value.length, 0) === 0;
}

/** Null unless the directory is an export whose owner and mode nothing has changed since. */
export async function savedRoot(path: string): Promise<Buffer | null> {
  const { uid, mode } = await stat(path);
  if ((mode & 0o777) !== 0o700) return null;
  const value = Buffer.alloc(attributeBytesMax);
  const get = await libcFunction("long getxattr(const char *, const char *, void *, size_t)");
  const length = get(path, rootAttribute, value, value.length);
  if (length < 4 + blockBytes || value.readUInt32BE() !== uid) return null;
  const header = value.subarray(4, length);
  return rootLength(header) === header.length ? header : null;
}

/** True for an export that was copied without its attribute, judging by its first entry. */
export async function locksOutOwners(path: string): Promise<boolean> {
  const { uid, mode } = await stat(path);
  if ((mode & 0o777) !== 0o700) return false;
  for await (const { name } of await opendir(path))
    return lstat(`${path}/${name}`).then(
      (entry) => entry.uid !== uid,
      () => false,
    );
  return false;
}

async function libcFunction(declaration: string): Promise<(...args: unknown[]) => number> {
  return import("../../host/libc.ts").then(
    ({ libc }) => libc.func(declaration),
    () => () => -1,
  );
}

/** Replaces the first entry of an archive if that is its root. */
export async function* replaceRoot(archive: Archive, replace: (header: Buffer) => Buffer): Archive {
  let head: Buffer | null = Buffer.alloc(0);
  for await (const chunk of archive) {
    if (head === null) {
      yield chunk;
      continue;
    }
    head = Buffer.concat([head, chunk]);
    const length = rootLength(head);
    if (length === null) continue;
    yield length === 0 ? head : Buffer.concat([replace(head.subarray(0, length)), head.subarray(length)]);
    head = null;
  }
  if (head?.length) yield head;
}

/** The length of a leading entry for "./" with its extended header (see pax(1p)); 0 without one, and null if more bytes are needed. */
function rootLength(bytes: Buffer): number | null {
  if (bytes.length < blockBytes) return null;
  const field = (at: number, length: number): string => bytes.toString("latin1", at, at + length);
  const extendedBlocks =
    field(156, 1) === "x" ? 1 + Math.ceil(Number.parseInt(field(124, 12), 8) / blockBytes) : 0;
  const at = extendedBlocks * blockBytes;
  if (!(at >= 0 && at < attributeBytesMax)) return 0;
  if (bytes.length < at + blockBytes) return null;
  return field(at, 3) === "./\0" && field(at + 156, 1) === "5" ? at + blockBytes : 0;
}
