/** Unpacks the files that are stored with a replica's version. They may hold keys, so they stay in memory. */
import { existsSync } from "node:fs";
import { chmod, lchown, mkdir, rename, rm, statfs, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { fileLimits, isArchive } from "../../../spec/model/application.ts";
import type { ContainerSpec, StoredFile } from "../../../spec/model/spec.ts";
import { hasWritableFiles, type ReplicaUnit } from "../core/unit.ts";
import { imageUser, ownerInRoot, withImageRoot } from "./image-files.ts";
import type { Owner } from "./process-settings.ts";
import { isMountPoint, mustRun } from "./programs.ts";
import type { ReplicaHost } from "./replica-host.ts";

interface Sources {
  /** By mount point. */
  readonly archives: ReadonlyMap<string, Uint8Array>;
  /** The exact image, if it is known. */
  readonly image: string | null;
}

/** What a replica can add to its writable copies, which take the host's memory. */
const spare = { bytes: 16 * 2 ** 20, files: 2000 } as const;

/** A restart keeps the files, and what the replica has changed in them. */
export async function unpackFiles(
  { settings, files }: ReplicaUnit,
  { archives, image }: Sources,
  { commands }: ReplicaHost,
): Promise<void> {
  if (!settings.files || existsSync(files.stored)) return;
  const [root, partial] = [files.storedMount, `${files.stored}.new`];
  await mkdir(root, { recursive: true });
  // /run is often mounted with noexec, and the files may be scripts.
  if (!(await isMountPoint(root)))
    await mustRun(commands, "mount", ["-t", "tmpfs", "-o", "mode=711,nosuid,nodev", "tmpfs", root]);
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial);
  const isChanged = ({ kind }: StoredFile): boolean => kind === "writable" || kind === "seed";
  const user = settings.files.some(isChanged) ? await userOf(settings.container!, image, commands) : null;
  for (const [index, file] of settings.files.entries()) {
    const archive = archives.get(file.target);
    if (!archive) throw unavailable("fetching the files again");
    await unpack(archive, join(partial, `${index}`), isChanged(file) ? user : null);
  }
  if (hasWritableFiles(settings)) await limitGrowth(root, commands);
  await rename(partial, files.stored);
}

/** Null for root. */
async function userOf(
  container: ContainerSpec,
  exact: string | null,
  commands: Commands,
): Promise<Owner | null> {
  const image = exact ?? container.image;
  const user = container.user ?? (await imageUser(image, commands));
  if (/^(|root|0)(:|$)/.test(user)) return null;
  return withImageRoot(image, commands, (root) => ownerInRoot(root, user));
}

async function limitGrowth(tmpfs: string, commands: Commands): Promise<void> {
  const { blocks, bfree, bsize, files, ffree } = await statfs(tmpfs);
  const limits = `size=${(blocks - bfree) * bsize + spare.bytes},nr_inodes=${files - ffree + spare.files}`;
  await mustRun(commands, "mount", ["-o", `remount,nosuid,nodev,${limits}`, tmpfs]);
}

/** `user` gets what the archive leaves to root, as the owner of a checkout would have it under Docker. */
async function unpack(archive: Uint8Array, root: string, user: Owner | null): Promise<void> {
  const text = await promisify(gunzip)(archive, { maxOutputLength: 2 * fileLimits.bytes });
  const entries: unknown = JSON.parse(text.toString());
  if (!isArchive(entries))
    throw new ServiceError("services.invalid", "a stored file is not a valid archive; deploy it again");
  for (const { path: relative, type, mode, uid, gid, data } of entries) {
    const path = join(root, relative);
    if (type === "directory") await mkdir(path);
    else if (type === "link") await symlink(data, path);
    else await writeFile(path, Buffer.from(data, "base64"), { flag: "wx" });
    const owner = user && uid === 0 ? user : { uid, gid };
    await lchown(path, owner.uid, owner.gid);
    if (type !== "link") await chmod(path, mode & 0o777);
  }
}
