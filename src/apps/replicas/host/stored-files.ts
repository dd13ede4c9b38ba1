/** Unpacks the files that are stored with a replica's version. They may hold keys, so they stay in memory. */
import { existsSync } from "node:fs";
import { chmod, lchown, mkdir, rename, rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { fileLimits, isArchive } from "../../spec/application.ts";
import { ServiceError, unavailable } from "../../spec/errors.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { isMountPoint, mustRun } from "./programs.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** `archives` are by mount point. A restart keeps the files. */
export async function unpackFiles(
  { settings, files }: ReplicaUnit,
  archives: ReadonlyMap<string, Uint8Array>,
  { commands }: ReplicaHost,
): Promise<void> {
  if (!settings.files || existsSync(files.stored)) return;
  const [root, partial] = [dirname(files.stored), `${files.stored}.new`];
  await mkdir(root, { recursive: true });
  // /run is often mounted with noexec, and the files may be scripts.
  if (!(await isMountPoint(root)))
    await mustRun(commands, "mount", ["-t", "tmpfs", "-o", "mode=711,nosuid,nodev", "tmpfs", root]);
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial);
  for (const [index, { target }] of settings.files.entries()) {
    const archive = archives.get(target);
    if (!archive) throw unavailable("fetching the files again");
    await unpack(archive, join(partial, `${index}`));
  }
  await rename(partial, files.stored);
}

async function unpack(archive: Uint8Array, root: string): Promise<void> {
  const text = await promisify(gunzip)(archive, { maxOutputLength: 2 * fileLimits.bytes });
  const entries: unknown = JSON.parse(text.toString());
  if (!isArchive(entries))
    throw new ServiceError("services.invalid", "a stored file is not a valid archive; deploy it again");
  for (const { path: relative, type, mode, uid, gid, data } of entries) {
    const path = join(root, relative);
    if (type === "directory") await mkdir(path);
    else if (type === "link") await symlink(data, path);
    else await writeFile(path, Buffer.from(data, "base64"), { flag: "wx" });
    await lchown(path, uid, gid);
    if (type !== "link") await chmod(path, mode & 0o777);
  }
}
