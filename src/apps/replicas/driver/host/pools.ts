/** Creates, mounts, grows and deletes the pools of core/pool-layout.ts. */

import { constants, existsSync } from "node:fs";
import {
  access,
  chmod,
  lstat,
  mkdir,
  readdir,
  readlink,
  rename,
  rm,
  rmdir,
  stat,
  statfs,
  symlink,
  writeFile,
} from "node:fs/promises";
import { basename, dirname } from "node:path";
import { errnoOf, messageOf, unlessMissing } from "../../../../base/errors.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { conflict, unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { assertSpace } from "../../../../host/disk-reserve.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { syncDirectory, syncPath } from "../../../../host/sync-directory.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { parsePooledPath, poolsPath, subvolumePath } from "../core/pool-layout.ts";
import { isDirectoryName } from "../core/volume-layout.ts";
import { deleteSubvolume, hasNestedSubvolume, syncFileSystem } from "./btrfs.ts";
import { isMountPoint, mustRun, runToEnd } from "./programs.ts";

/**
 * - nodiscard: btrfs turns read-only if a write to a hole in the image finds the host's disk full.
 * - nodatasum: on Linux 6.1, direct I/O can store a wrong checksum, which makes the file unreadable.
 * - flushoncommit: a snapshot that has a database's row also has the file that was written before it without fsync.
 */
const mountOptions = "loop,noatime,nodiscard,nodatasum,flushoncommit";
/** With separate block groups, metadata can run out of space while statfs still reports plenty. */
const formatOptions = ["--quiet", "--nodiscard", "--mixed", "--data", "single", "--metadata", "single"];
const holeStepBytes = 2 ** 28;
const btrfsMagic = 0x9123683e;

export class Pools {
  readonly root: string;
  readonly #commands: Commands;
  readonly #queue = new SerialQueue();

  constructor(root: string, commands: Commands) {
    this.root = root;
    this.#commands = commands;
  }

  pathOf(project: string): string {
    return `${poolsPath(this.root)}/${project}`;
  }

  /** 0 if this host has no pool of the project. */
  async sizeOf(project: string): Promise<number> {
    return (await unlessMissing(stat(this.imageOf(project))))?.size ?? 0;
  }

  isReadOnly(project: string): Promise<boolean> {
    return access(this.pathOf(project), constants.W_OK).then(
      () => false,
      (error: unknown) => errnoOf(error) === "EROFS",
    );
  }

  /** Mounts the pool if necessary, and returns its mount point. */
  async open(project: string): Promise<string> {
    const path = this.pathOf(project);
    if (!(await isMountPoint(path))) await this.exclusively(project, () => this.#mount(project));
    return path;
  }

  /**
   * qemu-guest-agent before 10.0 freezes all mounts from the newest to the oldest, and a pool cannot be frozen after the disk that it is on.
   * A bind mount of that disk, such as podman's, must therefore be followed by another mount of the pool.
   */
  async mountLast(project: string): Promise<void> {
    const path = this.pathOf(project);
    const mounts = readOrEmpty("/proc/self/mountinfo").split("\n");
    const own = mounts.findLastIndex((line) => [path, `${path}.last`].includes(line.split(" ")[4]!));
    const isDisk = (line: string): boolean =>
      / - \S+ \/dev\//.test(line) && !line.includes(poolsPath(this.root));
    if (own < 0 || mounts.findLastIndex(isDisk) < own) return;
    await this.exclusively(project, async () => {
      await this.#unmount(`${path}.last`);
      await mkdir(`${path}.last`, { recursive: true });
      await this.run("mount", "--bind", "--make-private", path, `${path}.last`);
      // The pool works without it, and the next call tries again.
    }).catch(() => {});
  }

  /** Creates or grows the pool. It also allocates the blocks that its image lacks. */
  prepare(project: string, sizeBytes: number): Promise<void> {
    return this.exclusively(project, async () => {
      const [image, before] = [this.imageOf(project), await this.sizeOf(project)];
      if (sizeBytes > before) await assertSpace(image, sizeBytes - before);
      if (before === 0) await this.#format(image, sizeBytes);
      // btrfs turns read-only after an error, until it is mounted again.
      if (await this.isReadOnly(project))
        await this.#unmount(`${this.pathOf(project)}.last`, this.pathOf(project));
      await this.#mount(project);
      await this.#allocate(image, Math.max(sizeBytes, before));
      await this.run("losetup", "--set-capacity", await this.#deviceOf(project));
      await this.#disableDiscard(project);
      await this.run("btrfs", "filesystem", "resize", "max", this.pathOf(project));
    });
  }

  /** Creates the directory of a volume in a pool, and then `link` to it. Does nothing to a directory that exists. */
  async link(link: string, target: string): Promise<void> {
    const { project, subvolume } = parsePooledPath(this.root, target)!;
    await this.open(project);
    await this.exclusively(project, async () => {
      const path = subvolumePath(this.root, project, subvolume);
      if (!existsSync(path)) await this.run("btrfs", "subvolume", "create", path);
      await mkdir(dirname(target), { recursive: true, mode: 0o700 });
      if (await mkdir(target, { recursive: true })) await chmod(target, 0o755);
      await this.sync(project);
      await symlink(target, link);
    });
    await syncDirectory(dirname(link));
  }

  /** The directory in a pool that `path` is a link to, or null. */
  async targetOf(path: string): Promise<string | null> {
    const target = await readlink(path).catch((error: unknown) =>
      ["ENOENT", "ENOTDIR", "EINVAL"].includes(errnoOf(error) ?? "") ? null : Promise.reject(error),
    );
    return target !== null && parsePooledPath(this.root, target) ? target : null;
  }

  /** As `targetOf`, but it mounts the pool, and rejects if the directory is not there. */
  async reach(path: string): Promise<string | null> {
    const target = await this.targetOf(path);
    if (target === null) return null;
    await this.open(parsePooledPath(this.root, target)!.project);
    if (await unlessMissing(lstat(target))) return target;
    throw conflict(
      `${target} is missing; use the standby with agent volume promote ID --force, or restore a backup`,
    );
  }

  /** Deletes the directory that `link` leads to, or its whole subvolume if that has no other. The caller deletes the link. */
  async deleteTarget(link: string): Promise<void> {
    const target = await this.targetOf(link);
    const { project, subvolume } = parsePooledPath(this.root, target ?? "") ?? {};
    if (!target || !project || (await this.sizeOf(project)) === 0) return;
    await this.open(project);
    const path = subvolumePath(this.root, project, subvolume!);
    // A nested subvolume counts as another file system, and keeps its parent from being deleted.
    const hasMount = readOrEmpty("/proc/self/mountinfo").includes(`${target.slice(this.root.length)}/`);
    if (!hasMount && (await this.hasNestedSubvolume(path))) await this.run("rm", "-rf", "--", target);
    const isShared = await this.exclusively(project, async () => {
      // Links are renamed outside this queue, so the directories decide.
      if ((await directoriesIn(path)).some((each) => each !== target)) return true;
      await this.deleteSubvolumes([path]);
      return false;
    });
    if (isShared) await this.run("rm", "-rf", "--one-file-system", "--", target);
  }

  async hasNestedSubvolume(path: string): Promise<boolean> {
    return existsSync(path) && hasNestedSubvolume(path);
  }

  async #hasLinks(project: string): Promise<boolean> {
    const owners = (await readdir(this.root)).filter(
      (each) => isDirectoryName(each) && projectOf(each) === project,
    );
    for (const owner of owners)
      for (const entry of (await unlessMissing(readdir(`${this.root}/${owner}`, { withFileTypes: true }))) ??
        []) {
        const link = `${this.root}/${owner}/${entry.name}`;
        // One that has just been renamed may have been such a link.
        if (entry.isSymbolicLink() && ((await this.targetOf(link)) || !(await unlessMissing(lstat(link)))))
          return true;
      }
    return false;
  }

  /** Deletes the pool with its snapshots. False if it still holds a directory of a volume, such as a kept copy. */
  destroy(project: string): Promise<boolean> {
    return this.exclusively(project, async () => {
      if (!existsSync(poolsPath(this.root))) return true;
      if (await this.#hasLinks(project)) return false;
      const path = this.pathOf(project);
      await this.#unmount(`${path}.last`, path);
      await rm(this.journalOf(project), { force: true });
      for (const suffix of ["", ".new"]) await rm(this.imageOf(project) + suffix, { force: true });
      for (const suffix of ["", ".last"]) await unlessMissing(rmdir(path + suffix));
      return true;
    });
  }

  async deleteSubvolumes(paths: readonly string[]): Promise<void> {
    for (const path of paths) if (existsSync(path)) await deleteSubvolume(path);
  }

  sync(project: string): Promise<void> {
    return syncFileSystem(this.pathOf(project));
  }

  /** Rejects with ServiceError. None of these programs prints the names of a volume's files. */
  async run(...words: [string, ...string[]]): Promise<void> {
    await runToEnd(this.#commands, words).catch((error: unknown) => {
      throw unavailable(messageOf(error));
    });
  }

  exclusively<Result>(project: string, work: () => Promise<Result>): Promise<Result> {
    return this.#queue.run(work, project);
  }

  imageOf(project: string): string {
    return `${this.pathOf(project)}.img`;
  }

  journalOf(project: string): string {
    return `${this.pathOf(project)}.journal`;
  }

  async #format(image: string, sizeBytes: number): Promise<void> {
    const partial = `${image}.new`;
    await mkdir(dirname(image), { recursive: true, mode: 0o700 });
    await writeFile(partial, "", { mode: 0o600 });
    try {
      // The image needs the same protection from direct I/O, and copy-on-write would undo the preallocation.
      if ((await statfs(partial)).type === btrfsMagic) await this.run("chattr", "+C", partial);
      await this.run("fallocate", "--length", `${sizeBytes}`, partial);
      await this.run("mkfs.btrfs", ...formatOptions, partial);
      await syncPath(partial);
      await rename(partial, image);
    } finally {
      await rm(partial, { force: true });
    }
    for (const path of [dirname(image), this.root, dirname(this.root)]) await syncDirectory(path);
  }

  async #mount(project: string): Promise<void> {
    const [path, image] = [this.pathOf(project), this.imageOf(project)];
    if (await isMountPoint(path)) return;
    if (!existsSync(image))
      throw conflict(`the pool ${image} is missing; put it back, or see agent project status ${project}`);
    await mkdir(path, { recursive: true });
    await this.run("mount", "-t", "btrfs", "-o", mountOptions, image, path);
    // Without direct I/O, each page is cached twice. Not every file system supports it.
    await this.run("losetup", "--direct-io=on", await this.#deviceOf(project)).catch(() => {});
    await this.#disableDiscard(project);
  }

  async #unmount(...paths: readonly string[]): Promise<void> {
    for (const path of paths) if (await isMountPoint(path)) await this.run("umount", path);
  }

  /** Otherwise fstrim would give the pool's free space back to the host. /sys may be read-only, and `prepare` then takes it again. */
  async #disableDiscard(project: string): Promise<void> {
    const device = basename(await this.#deviceOf(project));
    await writeFile(`/sys/block/${device}/queue/discard_max_bytes`, "0").catch(() => {});
  }

  /** XFS needs as much free space as a request covers, even where the file has its blocks. Holes are therefore filled in small steps. */
  async #allocate(image: string, sizeBytes: number): Promise<void> {
    const { size, blocks } = await stat(image);
    const allocate = (offset: number, length: number): Promise<void> =>
      this.run("fallocate", "--offset", `${offset}`, "--length", `${length}`, image);
    for (let offset = 0; blocks * 512 < size && offset < size; offset += holeStepBytes)
      await allocate(offset, Math.min(holeStepBytes, size - offset));
    if (sizeBytes > size) await allocate(size, sizeBytes - size);
    await syncPath(image);
  }

  async #deviceOf(project: string): Promise<string> {
    const words = [
      "--noheadings",
      "--first-only",
      "--output",
      "SOURCE",
      "--mountpoint",
      this.pathOf(project),
    ];
    return (await mustRun(this.#commands, "findmnt", words)).trim();
  }
}

/** The directories of volumes in a subvolume. */
async function directoriesIn(subvolume: string): Promise<string[]> {
  let paths = [subvolume];
  for (const pattern of [/^\d+$/, /^\w/, /^\w/]) {
    const entries = await Promise.all(paths.map((path) => unlessMissing(readdir(path))));
    paths = paths.flatMap((path, index) =>
      (entries[index] ?? []).flatMap((name) => (pattern.test(name) ? `${path}/${name}` : [])),
    );
  }
  return paths;
}
