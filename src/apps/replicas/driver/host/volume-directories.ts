/** Reads and changes the directories of core/volume-layout.ts. An agent has one instance, which serializes the changes per owner. */

import {
  chmod,
  lstat,
  mkdir,
  mkdtemp,
  opendir,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  rmdir,
} from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { unlessMissing } from "../../../../base/errors.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { guardSpace } from "../../../../host/disk-reserve.ts";
import { replaceFile } from "../../../../host/replace-file.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { type Volume, type VolumeName, volumeId } from "../../../spec/model/volumes.ts";
import { parsePooledPath, pooledPath, subvolumeFor } from "../core/pool-layout.ts";
import { type ClusterView, recordsOf, standbyIn } from "../core/volume-gate.ts";
import {
  activePath,
  hasSide,
  isDirectoryName,
  markerPath,
  nextSettleStep,
  type OnDisk,
  parseSide,
  type SettleStep,
  type Side,
  seedMarkerPath,
  sidePath,
} from "../core/volume-layout.ts";
import { Disks, mountTable } from "./disks.ts";
import { Pools } from "./pools.ts";
import { runToEnd } from "./programs.ts";

export interface SettleRequest {
  readonly machine: string;
  /** The owner's records. */
  readonly volumes: () => readonly Volume[];
  /** The units that may have the active directory mounted. */
  readonly users: () => readonly string[];
}

export interface FillOptions {
  readonly isFresh: boolean;
  /** The size of the transfer, if it is known. */
  readonly bytes?: number | undefined;
  readonly signal: AbortSignal;
}

const scratchName = ".exports";

export class VolumeDirectories {
  readonly root: string;
  readonly disks: Disks;
  readonly pools: Pools;
  readonly #cluster: ClusterView | undefined;
  readonly #commands = new Commands();
  readonly #queue = new SerialQueue();
  #recovered: Promise<void> | null = null;

  /** Without `cluster`, no directory is created in a pool. */
  constructor(root: string, cluster?: ClusterView) {
    this.root = root;
    this.#cluster = cluster;
    this.pools = new Pools(root, this.#commands);
    this.disks = new Disks(root);
  }

  activePath(volume: VolumeName): string {
    return activePath(this.root, checked(volume));
  }

  sidePath(volume: VolumeName, side: Side): string {
    return sidePath(this.root, checked(volume), side);
  }

  /** As `sidePath`, but on the file system of `directory`, so that entries can be renamed between the two. */
  beside(directory: string, volume: VolumeName, side: Side): string {
    const isPooled = parsePooledPath(this.root, directory) !== null;
    return sidePath(isPooled ? dirname(dirname(directory)) : this.root, checked(volume), side);
  }

  /** The directory behind an entry of the layout, which is a link if the directory is in a pool. */
  async resolve(path: string): Promise<string> {
    return (await this.pools.reach(path)) ?? path;
  }

  async read(volume: VolumeName): Promise<OnDisk> {
    const entries = (await unlessMissing(readdir(dirname(this.activePath(volume))))) ?? [];
    const path = markerPath(this.root, volume);
    const marker = (await unlessMissing(readFile(path, "utf8"))) ?? "0";
    if (!/^\d{1,15}\n?$/.test(marker))
      throw conflict(`${path} is damaged; write the generation of volume ${volumeId(volume)} into it`);
    const sides = entries
      .flatMap((entry) => parseSide(entry) ?? [])
      .filter(({ name }) => name === volume.name);
    return { hasActive: entries.includes(volume.name), marker: Number(marker), sides };
  }

  /** The active or kept directory of this generation, or null. The active one may be newer than a store that was restored. */
  async find(volume: VolumeName, generation: number): Promise<string | null> {
    const path = await this.#find(volume, generation);
    if (path !== null) await this.pools.reach(path);
    return path;
  }

  async #find(volume: VolumeName, generation: number): Promise<string | null> {
    await this.disks.assertMounted(this.activePath(volume), { hasData: true });
    const disk = await this.read(volume);
    if (disk.hasActive && disk.marker === generation) return this.activePath(volume);
    if (hasSide(disk, "kept", generation)) return this.sidePath(volume, { kind: "kept", generation });
    return disk.hasActive && disk.marker > generation ? this.activePath(volume) : null;
  }

  /** Returns the path of the staged directory, which is created if it is missing. `isFresh` first deletes what it holds. */
  async stage(volume: VolumeName, generation: number, { isFresh = false } = {}): Promise<string> {
    const side = { kind: "staged", generation } as const;
    await this.disks.assertMounted(this.activePath(volume));
    if (isFresh) await this.remove(volume, side);
    return this.createAsRecorded(volume, this.sidePath(volume, side), generation);
  }

  /** As `create`, but in the project's pool if the records say so. Returns the resolved path. */
  async createAsRecorded(volume: VolumeName, path: string, generation: number): Promise<string> {
    const { registry, machine = "" } = this.#cluster ?? {};
    const volumes = registry ? recordsOf(registry, volume.owner) : [];
    const subvolume =
      typeof volumes === "string" ? undefined : subvolumeFor(volumes, volume, generation, machine);
    if (subvolume === undefined) return this.resolve(await this.create(volume, path));
    const project = projectOf(volume.owner);
    const { sizeBytes } = standbyIn(registry!, project) ?? {};
    if (sizeBytes && (await this.pools.sizeOf(project)) === 0) await this.pools.prepare(project, sizeBytes);
    await this.exclusively(volume, () =>
      this.link(path, pooledPath(this.root, volume, subvolume, generation)),
    );
    return this.resolve(path);
  }

  /** Makes an entry of the layout a link to a directory in a pool, unless it exists. The caller holds the volume's lock. */
  async link(path: string, target: string): Promise<void> {
    if (await unlessMissing(lstat(path))) return;
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await this.pools.link(path, target);
    await syncDirectory(this.root);
  }

  /**
   * Runs a transfer into the staged directory, and syncs it. A task never commits after a failed transfer, so the directory is then deleted
   * without asking the store. Throws DiskReserveError, and what `work` throws.
   */
  async fill(
    volume: VolumeName,
    generation: number,
    { isFresh, bytes, signal }: FillOptions,
    work: (path: string, signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    await this.recover().catch(() => {});
    const path = await this.stage(volume, generation, { isFresh });
    const marker = this.sidePath(volume, { kind: "filling", generation });
    try {
      await mkdir(marker, { recursive: true });
      await guardSpace({ directory: path, bytes, signal }, (guarded) => work(path, guarded));
      // Before the sync, so that the marker cannot return after a power failure.
      await rmdir(marker);
      await this.sync(path, signal);
    } catch (error) {
      // The leader repeats the deletion, and logs a failure.
      await this.#abandon(volume, generation).catch(() => {});
      throw error;
    }
  }

  /** Deletes the transfers that the previous agent did not finish. It runs once, before the first transfer of this one. */
  recover(): Promise<void> {
    this.#recovered ??= this.#recover();
    return this.#recovered;
  }

  /** Runs `work` with an empty directory for the files of an export, and deletes that afterwards. */
  async withScratch<Result>(work: (path: string) => Promise<Result>): Promise<Result> {
    await this.recover().catch(() => {});
    await mkdir(join(this.root, scratchName), { recursive: true, mode: 0o700 });
    const path = await mkdtemp(`${join(this.root, scratchName)}/`);
    try {
      return await work(path);
    } finally {
      await this.removeTree(path);
    }
  }

  async #recover(): Promise<void> {
    for (const owner of ((await unlessMissing(readdir(this.root))) ?? []).filter(isDirectoryName))
      for (const side of (await readdir(join(this.root, owner)).catch(() => [])).map(parseSide))
        if (side?.kind === "filling") await this.#abandon({ owner, name: side.name }, side.generation);
    if (await unlessMissing(lstat(join(this.root, scratchName))))
      await this.removeTree(join(this.root, scratchName));
  }

  async #abandon(volume: VolumeName, generation: number): Promise<void> {
    for (const kind of ["staged", "filling"] as const) await this.remove(volume, { kind, generation });
  }

  /** Creates a directory of the volume if it is missing. Only root can enter its parents. */
  create(volume: VolumeName, path: string): Promise<string> {
    return this.exclusively(volume, async () => {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      if ((await this.pools.targetOf(path)) || !(await mkdir(path, { recursive: true }))) return path;
      await chmod(path, 0o755);
      for (const parent of [dirname(path), this.root, dirname(this.root)]) await syncDirectory(parent);
      return path;
    });
  }

  /** Writes everything on the file system of `path` to disk, with syncfs(2). */
  async sync(path: string, signal: AbortSignal): Promise<void> {
    await runToEnd(this.#commands, ["sync", "--file-system", path], signal);
  }

  /** Rejects with `services.conflict` if a disk is not mounted, or if a directory that is in use would have to be renamed. */
  settle(name: VolumeName, { machine, volumes, users }: SettleRequest): Promise<OnDisk> {
    return this.exclusively(name, async () => {
      await this.disks.assertMounted(this.activePath(name));
      for (;;) {
        const disk = await this.read(name);
        const step = nextSettleStep(disk, { volumes: volumes(), name, machine });
        if (step === null) return disk;
        if (step.type === "keep") refuseIfUsed(name, users());
        await this.#perform(name, step, disk);
      }
    });
  }

  async #perform(volume: VolumeName, { type, generation }: SettleStep, disk: OnDisk): Promise<void> {
    const active = this.activePath(volume);
    if (type === "mark") {
      await replaceFile(markerPath(this.root, volume), `${generation}\n`, {
        mode: 0o600,
        directoryMode: 0o700,
      });
      return syncDirectory(this.root);
    }
    if (type === "keep-staged") {
      const staged = this.sidePath(volume, { kind: "staged", generation });
      await rename(staged, this.sidePath(volume, { kind: "kept", generation }));
      return syncDirectory(dirname(active));
    }
    const side = this.sidePath(volume, { kind: type === "keep" ? "kept" : "staged", generation });
    if (type === "keep" && hasSide(disk, "kept", generation))
      throw conflict(`cannot rename ${active}, because ${side} exists; move one of them away`);
    if (type === "keep") await this.assertRenamable(volume);
    else await this.disks.remember(active);
    await (type === "keep" ? rename(active, side) : rename(side, active));
    await syncDirectory(dirname(active));
  }

  async assertRenamable(volume: VolumeName): Promise<void> {
    const active = this.activePath(volume);
    if (!(await mountsIn(active)).includes("")) return;
    throw conflict(
      `${active} is a mount point, and cannot be renamed; mount that disk on ${dirname(active)} or ${this.root} instead`,
    );
  }

  /** Deletes the active directory if it has this generation. */
  async removeActive(volume: VolumeName, generation: number, users: SettleRequest["users"]): Promise<void> {
    await this.#discard(volume, generation, async () => {
      const { hasActive, marker } = await this.read(volume);
      if (!hasActive || marker !== generation) return null;
      refuseIfUsed(volume, users());
      return this.activePath(volume);
    });
  }

  async remove(volume: VolumeName, side: Side): Promise<void> {
    await this.#discard(volume, side.generation, async () =>
      hasSide(await this.read(volume), side.kind, side.generation) ? this.sidePath(volume, side) : null,
    );
  }

  /** Removes the marker and the owner's directory once nothing else is left of them. */
  prune(volume: VolumeName): Promise<void> {
    return this.exclusively(volume, async () => {
      const { hasActive, sides } = await this.read(volume);
      if (hasActive || sides.length > 0) return;
      await rm(markerPath(this.root, volume), { force: true });
      await rm(seedMarkerPath(this.root, volume), { force: true });
      await rmdir(dirname(this.activePath(volume))).catch(() => {});
    });
  }

  /** Renames first, so that a crash never leaves part of the data under a name that is in use. */
  async #discard(
    volume: VolumeName,
    generation: number,
    choose: () => Promise<string | null>,
  ): Promise<void> {
    await this.disks.assertMounted(this.activePath(volume));
    const trash = this.sidePath(volume, { kind: "trash", generation });
    if (hasSide(await this.read(volume), "trash", generation)) await this.removeTree(trash);
    const path = await this.exclusively(volume, async () => {
      const chosen = await choose();
      if (chosen === null) return null;
      await refuseIfMounted(chosen);
      await rename(chosen, trash);
      await syncDirectory(dirname(trash));
      return chosen;
    });
    if (path !== null) await this.removeTree(trash);
  }

  /** Node's `rm` holds whole directories in memory, and would descend into mounts. */
  async removeTree(path: string): Promise<void> {
    await refuseIfMounted(path);
    await this.pools.deleteTarget(path);
    await runToEnd(this.#commands, ["rm", "-rf", "--one-file-system", "--", path]);
  }

  exclusively<Result>({ owner }: VolumeName, work: () => Promise<Result>): Promise<Result> {
    return this.#queue.run(work, owner);
  }
}

/** The mount points at or below a directory, relative to it. A link to a directory has none. */
async function mountsIn(path: string): Promise<string[]> {
  const parent = await unlessMissing(realpath(dirname(path)));
  if (parent === null) return [];
  const real = join(parent, basename(path));
  return [...(await mountTable()).keys()]
    .filter((point) => `${point}/`.startsWith(`${real}/`))
    .map((point) => point.slice(real.length));
}

/** `rm --one-file-system` would descend into a bind mount of the same file system. */
async function refuseIfMounted(path: string): Promise<void> {
  if ((await mountsIn(path)).length > 0)
    throw conflict(
      `cannot delete ${path}, because something is mounted in it; unmount that first (see findmnt)`,
    );
}

export function refuseIfUsed(volume: VolumeName, users: readonly string[]): void {
  if (users.length > 0)
    throw conflict(`volume ${volumeId(volume)} is in use by ${users[0]}; try again when it has stopped`);
}

function checked(volume: VolumeName): VolumeName {
  if (isDirectoryName(volume.owner) && isDirectoryName(volume.name)) return volume;
  throw new ServiceError("services.invalid", "the volume's name is not valid; see agent volume list");
}

export async function isEmpty(path: string): Promise<boolean> {
  await using directory = await opendir(path, { bufferSize: 1 });
  return (await directory.read()) === null;
}
