/**
 * A pool is the btrfs file system that holds the volumes of a project with a standby. Below ROOT/.standby, where S is the generation of a
 * subvolume, G that of a directory, and T a time:
 *
 *     PROJECT.img                     the file system
 *     PROJECT.journal                 on a standby, the last stream that it has acknowledged before applying it
 *     PROJECT.last/                   a second mount, for a hypervisor's freeze (host/pools.ts)
 *     PROJECT/                        its mount point
 *       data-S/G/OWNER/NAME           a directory of a volume; its entry in ROOT/OWNER (volume-layout.ts) is a link to it
 *       data-S/manifest.json          the directories that the volumes use
 *       drill                         a writable copy of a snapshot, during a drill
 *       snapshots/S-T                 a read-only snapshot of data-S
 *       snapshots/S-T.partial         an empty file that exists until that snapshot has been received and is on disk
 */
import { projectOf } from "../../../spec/model/names.ts";
import { isRunning, isSameName, type Volume, type VolumeName } from "../../../spec/model/volumes.ts";
import { activePath } from "./volume-layout.ts";

export interface Snapshot {
  readonly name: string;
  readonly subvolume: number;
  readonly time: number;
}

export function poolsPath(root: string): string {
  return `${root}/.standby`;
}

export function subvolumePath(root: string, project: string, subvolume: number): string {
  return `${poolsPath(root)}/${project}/data-${subvolume}`;
}

export function drillPath(root: string, project: string): string {
  return `${poolsPath(root)}/${project}/drill`;
}

/** `base` is a subvolume or a snapshot. */
export function pathIn(base: string, volume: VolumeName, generation: number): string {
  return activePath(`${base}/${generation}`, volume);
}

export function pooledPath(root: string, volume: VolumeName, subvolume: number, generation: number): string {
  return pathIn(subvolumePath(root, projectOf(volume.owner), subvolume), volume, generation);
}

/** Null unless `path` is the directory of a volume in a pool. */
export function parsePooledPath(
  root: string,
  path: string,
): { project: string; subvolume: number; generation: number } | null {
  const prefix = `${poolsPath(root)}/`;
  const [, project, subvolume, generation] =
    (path.startsWith(prefix) &&
      /^([\w-]+)\/data-(\d{1,15})\/(\d{1,15})\/\w[^/]*\/\w[^/]*$/.exec(path.slice(prefix.length))) ||
    [];
  return project ? { project, subvolume: Number(subvolume), generation: Number(generation) } : null;
}

/** The subvolume in which `machine` must create this generation of a volume, according to its owner's records. */
export function subvolumeFor(
  volumes: readonly Volume[],
  name: VolumeName,
  generation: number,
  machine: string,
): number | undefined {
  for (const volume of volumes.filter((each) => isSameName(each, name))) {
    const { task } = volume;
    if (isRunning(task) && task.id === generation && task.to === machine) return task.subvolume;
    if (volume.machine === machine && volume.generation === generation) return volume.subvolume;
  }
  return undefined;
}

export function isSnapshotName(name: unknown): name is string {
  return typeof name === "string" && /^\d{1,15}-\d{1,15}$/.test(name);
}

/** Oldest first. A former primary may have taken snapshots after the one that was promoted, so the subvolume counts before the time. */
export function sortedSnapshots(names: readonly string[]): Snapshot[] {
  return names
    .map((name) => ({ name, subvolume: Number(name.split("-")[0]), time: Number(name.split("-")[1]) }))
    .sort((a, b) => a.subvolume - b.subvolume || a.time - b.time);
}
