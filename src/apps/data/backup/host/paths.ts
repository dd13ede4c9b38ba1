/** Finds and replaces directories that are not named volumes: host paths, and those of an image's VOLUME. */
import { existsSync } from "node:fs";
import { chmod, chown, lstat, mkdir, readdir, realpath, rename, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { unlessMissing } from "../../../../base/errors.ts";
import { conflict, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { guardSpace } from "../../../../host/disk-reserve.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import { mountTable } from "../../../replicas/driver/host/disks.ts";
import { imageVolumeOf } from "../../../replicas/driver/host/image-volumes.ts";
import type { LocalReplica, LocalReplicas } from "../../../replicas/driver/host/local-replicas.ts";
import { belongsToHost, type Location } from "../../../rollout/controller/core/directories.ts";
import { isBelow } from "../../../spec/model/mounts.ts";
import { isNamedVolume } from "../../../spec/model/spec.ts";
import type { Transfer } from "../../volumes/shell/ports.ts";
import { type Access, locationOf } from "../core/repository.ts";
import { fileNames } from "../core/snapshots.ts";
import type { Restic } from "./restic.ts";

export interface PathHost {
  readonly replicas: LocalReplicas;
  /** The run directory of the replicas. */
  readonly replicaDirectory: string;
  readonly dataDir: string;
}

export interface Replaced {
  /** False if the backup found no files at the path, which then stays as it is. */
  readonly isReplaced: boolean;
  /** Where the previous files are now. */
  readonly kept: string | null;
}

/** Workers can read the repository. */
const homeDirectories = ["/root", "/home"];

export class HostPath {
  /** Without links. */
  readonly path: string;
  readonly #location: Location;
  readonly #host: PathHost;

  private constructor(path: string, location: Location, host: PathHost) {
    this.path = path;
    this.#location = location;
    this.#host = host;
  }

  /** Rejects if its disk is not mounted, or if a link leads to what must be neither saved nor replaced. */
  static async open(location: Location, { repository }: Access, host: PathHost): Promise<HostPath> {
    const { replicas: local, replicaDirectory: runDirectory } = host;
    const candidates =
      "path" in location
        ? [location.path]
        : location.units.map((unit) => imageVolumeOf(unit, location.target, { local, runDirectory }).source);
    const given = candidates.find(existsSync) ?? candidates[0]!;
    await (await local.directories()).disks.assertMounted(given);
    const path = await resolved(given);
    const found = new HostPath(path, location, host);
    if (!("path" in location) || (await found.#kind()) === "special") return found;
    if (belongsToHost(path)) throw conflict(`${given} leads to ${path}, which belongs to the host`);
    const store = locationOf(repository);
    if (store.type === "directory" && areNested(path, await resolved(store.path)))
      throw conflict(`${given} overlaps the backup repository`);
    if (homeDirectories.includes(path))
      throw conflict(`${given} has the keys of the host's users; mount a directory below it`);
    const volumes = await resolved(local.root);
    const leadsToVolume = isBelow(path, volumes) && !isBelow(given, local.root);
    if (areNested(path, await resolved(host.dataDir)) || isBelow(volumes, path) || leadsToVolume)
      throw conflict(`${given} overlaps the agent's own files`);
    return found;
  }

  /** False for a socket or a device, and for a path that nothing has created yet. */
  async hasFiles(): Promise<boolean> {
    const kind = await this.#kind();
    if (kind === "missing" && this.#location.hasData) throw unavailable(`${this.path} is missing`);
    return kind === "files";
  }

  /** The replicas that may have a process on it, whatever their service. */
  users({ writersOnly }: { readonly writersOnly: boolean }): LocalReplica[] {
    const location = this.#location;
    return this.#host.replicas.all().filter(({ mayRun, unit }) => {
      if (!mayRun) return false;
      if (!("path" in location)) return location.units.includes(unit.name);
      return unit.settings.volumes.some(
        (mount) =>
          !isNamedVolume(mount) &&
          !(writersOnly && mount.readOnly) &&
          !belongsToHost(mount.source) &&
          (areNested(mount.source, location.path) || areNested(mount.source, this.path)),
      );
    });
  }

  assertNoWriter(): void {
    const service = this.users({ writersOnly: true })[0]?.unit.settings.service;
    if (service)
      throw conflict(
        `${service} is writing to it; stop it with agent service scale ${service} 0, or stop its project, and run the command again`,
      );
  }

  /** Restores the snapshot onto the path's file system, without changing the files that are in use. */
  async stage(snapshot: string, restic: Restic, { signal, progress }: Transfer): Promise<void> {
    const directories = await this.#host.replicas.directories();
    const inner = [...(await mountTable()).keys()].find(
      (point) => point !== this.path && isBelow(point, this.path),
    );
    if (inner) throw conflict(`${inner} is mounted in ${this.path}; unmount it, and run the command again`);
    this.assertNoWriter();
    const staged = await this.#aside("restoring");
    await directories.removeTree(staged);
    await mkdir(dirname(staged), { recursive: true });
    await mkdir(staged, { mode: 0o700 });
    try {
      await guardSpace({ directory: staged, signal }, () => restic.restore(snapshot, staged, progress));
      await directories.sync(staged, signal);
    } catch (error) {
      await directories.removeTree(staged).catch(() => {});
      throw error;
    }
  }

  /** Puts the staged files in place. Nothing is deleted, so an interrupted restore can be repeated. */
  async replace(): Promise<Replaced> {
    const staged = await this.#aside("restoring");
    try {
      this.assertNoWriter();
      if (!(await lstat(staged)).isDirectory())
        throw conflict(`${staged} was replaced; run the command again`);
      const [entry, other] = await readdir(staged);
      if (!entry || other) throw unavailable("the snapshot is not that of a path; choose another with --at");
      if (entry === fileNames.nothing) return { isReplaced: false, kept: null };
      const restored = join(staged, entry);
      if ((await lstat(restored)).isSymbolicLink()) throw unavailable("the snapshot holds only a link");
      const kept = await this.#aside(`before-restore-${Date.now()}`);
      const move = dirname(staged) === this.path ? replaceEntries : replaceWhole;
      const hadFiles = await move(this.path, restored, kept);
      await syncDirectory(dirname(staged));
      // Their mounts still lead to the previous files.
      for (const reader of this.users({ writersOnly: false })) reader.relaunch();
      return { isReplaced: true, kept: hadFiles ? kept : null };
    } finally {
      await (await this.#host.replicas.directories()).removeTree(staged);
    }
  }

  /** A mount point cannot be renamed, and its parent is on another file system. */
  async #aside(suffix: string): Promise<string> {
    const isMountPoint = (await mountTable()).has(this.path);
    return isMountPoint
      ? join(this.path, `.argosy-${suffix}`)
      : join(dirname(this.path), `.${basename(this.path)}.argosy-${suffix}`);
  }

  async #kind(): Promise<"missing" | "files" | "special"> {
    const found = await unlessMissing(stat(this.path));
    if (!found) return "missing";
    return found.isDirectory() || found.isFile() ? "files" : "special";
  }
}

async function replaceWhole(path: string, restored: string, kept: string): Promise<boolean> {
  const exists = (await unlessMissing(lstat(path))) !== null;
  if (exists) await rename(path, kept);
  await rename(restored, path);
  return exists;
}

async function replaceEntries(path: string, restored: string, kept: string): Promise<boolean> {
  const entriesOf = async (directory: string): Promise<string[]> =>
    (await readdir(directory)).filter((name) => name !== "lost+found" && !name.startsWith(".argosy-"));
  const [previous, next] = await Promise.all([entriesOf(path), entriesOf(restored)]);
  if (previous.length > 0) await mkdir(kept, { mode: 0o700 });
  for (const name of previous) await rename(join(path, name), join(kept, name));
  for (const name of next) await rename(join(restored, name), join(path, name));
  const { uid, gid, mode } = await stat(restored);
  await chown(path, uid, gid);
  await chmod(path, mode & 0o7777);
  return previous.length > 0;
}

async function resolved(path: string): Promise<string> {
  return (await unlessMissing(realpath(path))) ?? join(path, ".");
}

function areNested(one: string, other: string): boolean {
  return isBelow(one, other) || isBelow(other, one);
}
