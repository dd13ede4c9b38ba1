/** Gives an empty volume the files, owner and mode that the image has at its mount point, as Docker does. */

import { chmod, chown, lstat, opendir, readFile, readlink, rename, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { errnoOf, unlessMissing } from "../../../../base/errors.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { guardSpace } from "../../../../host/disk-reserve.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import { podman, runToEnd } from "./programs.ts";
import { isEmpty, type VolumeDirectories } from "./volume-directories.ts";

const mountTimeoutMs = 300_000;
/** As in path_resolution(7). */
const linksMax = 40;
const passwdBytesMax = 2 ** 20;

export interface Filling {
  /** The mount point in the container. */
  readonly target: string;
  readonly directory: string;
  /** Next to `directory`: where the copy is made, and its name once it is complete and on disk. */
  readonly partial: string;
  readonly complete: string;
}

interface Modules {
  readonly commands: Commands;
  readonly directories: VolumeDirectories;
}

/** Calls `use` with the image's root directory. */
export async function withImageRoot<Result>(
  image: string,
  commands: Commands,
  use: (root: string) => Promise<Result>,
): Promise<Result> {
  const { status, output, errors } = await podman(commands, ["image", "mount", "--", image], mountTimeoutMs);
  const root = output.trim();
  if (status !== 0 || !root.startsWith("/")) throw new Error(`podman image mount failed: ${errors}`);
  try {
    return await use(root);
  } finally {
    await podman(commands, ["image", "unmount", "--", image], mountTimeoutMs).catch(() => {});
  }
}

export async function needsFilling({ directory, complete }: Filling): Promise<boolean> {
  return (await unlessMissing(lstat(complete))) !== null || isEmpty(directory);
}

/**
 * The entries of the complete copy are moved in one by one, because a replica of another service may have the directory mounted. After a
 * crash, the next launch moves the rest before its container starts.
 */
export async function fillFromImage(
  root: string,
  filling: Filling,
  { commands, directories }: Modules,
): Promise<void> {
  const { directory, partial, complete } = filling;
  if ((await unlessMissing(lstat(complete))) === null) {
    const source = await directoryInRoot(root, filling.target);
    if (source === null || !(await isEmpty(directory))) return;
    await directories.removeTree(partial);
    await copyTree(source, partial, { commands, directories });
    if (!(await isEmpty(partial))) await directories.sync(partial, new AbortController().signal);
    await rename(partial, complete);
    await syncDirectory(dirname(complete));
  }
  await moveEntries(complete, directory);
  await directories.removeTree(complete);
  await syncDirectory(dirname(complete));
}

/** `to` must not exist, and is deleted after a failure. */
export async function copyTree(from: string, to: string, { commands, directories }: Modules): Promise<void> {
  const copy = (signal?: AbortSignal): Promise<void> =>
    runToEnd(commands, ["cp", "--archive", "--no-target-directory", "--", from, to], signal);
  // Most images have only an empty directory, which must not keep a replica from starting.
  if (await isEmpty(from)) return copy();
  try {
    await guardSpace({ directory: dirname(to) }, copy);
  } catch (error) {
    await directories.removeTree(to);
    throw error;
  }
}

/** Gives `to` the owner and mode of `from`, and the entries that it lacks. */
export async function moveEntries(from: string, to: string): Promise<void> {
  const { uid, gid, mode } = await stat(from);
  // Earlier releases made volumes writable by all, and the replica may depend on that.
  const isOpen = ((await stat(to)).mode & 0o7777) === 0o777;
  await chown(to, uid, gid);
  if (!isOpen) await chmod(to, mode & 0o7777);
  // As latin1, any bytes of a name survive.
  for await (const { name } of await opendir(from, { encoding: "latin1" })) {
    const inside = (parent: string): Buffer =>
      Buffer.concat([Buffer.from(`${parent}/`), Buffer.from(name, "latin1")]);
    if ((await unlessMissing(lstat(inside(to)))) === null) await rename(inside(from), inside(to));
  }
  await syncDirectory(to);
}

/**
 * Where the image has no directory, Docker leaves a new volume to root. Earlier releases let any user write to it, so it goes to the
 * container's user, as with podman. `user` is USER or USER:GROUP.
 */
export async function giveToUser(
  root: string,
  { directory, target }: Filling,
  user: () => Promise<string>,
): Promise<void> {
  if (
    (await stat(directory)).uid !== 0 ||
    (await directoryInRoot(root, target)) !== null ||
    !(await isEmpty(directory))
  )
    return;
  const owner = await ownerInRoot(root, await user());
  if (!owner) return;
  await chown(directory, owner.uid, owner.gid);
  await syncDirectory(directory);
}

/** The IDs of USER or USER:GROUP. Null if the image does not know the user. */
export async function ownerInRoot(root: string, user: string): Promise<{ uid: number; gid: number } | null> {
  const [name = "", group = ""] = user.split(":");
  const passwd = join((await directoryInRoot(root, "/etc")) ?? root, "passwd");
  const found = await unlessMissing(lstat(passwd));
  const text = found?.isFile() && found.size <= passwdBytesMax ? await readFile(passwd, "utf8") : "";
  const entries = text.split("\n").map((line) => line.split(":"));
  const [, , uid = name, gid = "0"] =
    entries.find((fields) => name !== "" && [fields[0], fields[2]].includes(name)) ?? [];
  const isId = (id: string): boolean => /^\d{1,9}$/.test(id);
  return isId(uid) ? { uid: Number(uid), gid: Number([group, gid, "0"].find(isId)) } : null;
}

export async function hasFileInRoot(root: string, path: string): Promise<boolean> {
  const parent = await directoryInRoot(root, dirname(path));
  return parent !== null && (await unlessMissing(lstat(join(parent, basename(path)))))?.isFile() === true;
}

/** The image's USER; empty if it has none. */
export async function imageUser(image: string, commands: Commands): Promise<string> {
  const words = ["image", "inspect", "--format={{.Config.User}}", "--", image];
  const { status, output, errors } = await podman(commands, words, mountTimeoutMs);
  if (status !== 0) throw new Error(`podman image inspect failed: ${errors}`);
  return output.trim();
}

/** Follows links as a process in the container would, so the result is always inside `root`. Null unless it is a directory. */
export async function directoryInRoot(root: string, path: string): Promise<string | null> {
  const names = path.split("/");
  let inside = "/";
  for (let links = 0; names.length > 0; ) {
    const next = join(inside, names.shift()!);
    const found = await lstat(join(root, next)).catch((error: unknown) => {
      if (errnoOf(error) !== "ENOENT" && errnoOf(error) !== "ENAMETOOLONG") throw error;
    });
    if (found?.isDirectory()) inside = next;
    else if (found?.isSymbolicLink() && ++links <= linksMax) {
      const target = await readlink(join(root, next));
      names.unshift(...target.split("/"));
      if (target.startsWith("/")) inside = "/";
    } else return null;
  }
  return join(root, inside);
}
