/** Prepares the directories that a replica mounts. */
import { existsSync, statSync } from "node:fs";
import { chmod, chown, mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { syncPath } from "../../../../host/sync-directory.ts";
import { isNamedLikeFile } from "../../../spec/model/imported-paths.ts";
import { podMountPoint } from "../../../spec/model/mounts.ts";
import { isNamedVolume, type VolumeSpec } from "../../../spec/model/spec.ts";
import { nameOfMount, type Volume, type VolumeName, volumeId, waysOut } from "../../../spec/model/volumes.ts";
import { isDispensable, isHostFile } from "../core/host-paths.ts";
import { imageDataOf } from "../core/image-data.ts";
import type { ImageVolume, ReplicaUnit } from "../core/unit.ts";
import { type ClusterView, recordsOf } from "../core/volume-gate.ts";
import type { Disks } from "./disks.ts";
import {
  directoryInRoot,
  type Filling,
  fillFromImage,
  giveToUser,
  hasFileInRoot,
  imageUser,
  needsFilling,
  withImageRoot,
} from "./image-files.ts";
import { seedVolume } from "./image-seed.ts";
import { inheritImageData, saveImageData } from "./image-volumes.ts";
import { processSettingsOf } from "./process-settings.ts";
import type { ReplicaHost } from "./replica-host.ts";

export interface Mounts {
  /** For each of the unit's mounts. */
  readonly volumes: readonly (Volume | null)[];
  readonly imageVolumes: readonly ImageVolume[];
  readonly image?: string | null;
  readonly absentPaths?: readonly string[];
}

/** The host paths that a container will run without. */
export function absentPathsOf({ settings }: ReplicaUnit): string[] {
  const isAbsent = (source: string): boolean =>
    !existsSync(source) || (isHostFile(source) && statSync(source).isDirectory());
  const mounts = settings.container ? settings.volumes.filter(isDispensable) : [];
  return mounts.map(({ source }) => source).filter(isAbsent);
}

/** Returns a problem that the operator has to fix, or null. Throws while a disk is not mounted, which may pass. */
export async function prepareMounts(
  unit: ReplicaUnit,
  { volumes, imageVolumes, image, absentPaths = [] }: Mounts,
  host: ReplicaHost,
): Promise<string | null> {
  const { service, container, volumes: mounts } = unit.settings;
  const directories = await host.local.directories();
  const own = imageDataOf(unit, imageVolumes);
  const fill = (name: VolumeName, filling: Filling): Promise<void> =>
    directories.exclusively(name, async () => {
      if (!container || !(await needsFilling(filling))) return;
      const { commands } = host;
      await withImageRoot(image ?? container.image, commands, async (root) => {
        await fillFromImage(root, filling, { commands, directories });
        await giveToUser(
          root,
          filling,
          async () => container.user ?? imageUser(image ?? container.image, commands),
        );
      });
    });
  const isFile = async ({ source, target }: VolumeSpec): Promise<boolean> => {
    if (isNamedLikeFile(source) && isNamedLikeFile(target)) return true;
    if (!container) return false;
    return withImageRoot(image ?? container.image, host.commands, (root) => hasFileInRoot(root, target));
  };
  for (const [index, mount] of mounts.entries()) {
    const volume = volumes[index] ?? null;
    if (absentPaths.includes(mount.source)) continue;
    if (!isNamedVolume(mount)) {
      if (volume) await checkDisks(mount.source, volume, directories.disks);
      const problem = await prepareHostPath(mount, volume, () => isFile(mount));
      if (problem !== null) return problem;
      if (volume) await directories.disks.remember(mount.source);
      continue;
    }
    const name = nameOfMount(service, mount);
    const active = directories.activePath(name);
    await checkDisks(active, volume, directories.disks);
    const { hasActive, marker: generation } = await directories.settle(name, {
      machine: host.cluster.machine,
      volumes: () => knownVolumes(host.cluster, name.owner),
      users: () => host.local.usersOf(name).flatMap((user) => (user.unit === unit ? [] : user.unit.name)),
    });
    if (!hasActive && volume?.hasData) return missing(volume);
    const directory = await (hasActive
      ? directories.resolve(active)
      : directories.createAsRecorded(name, active, generation));
    await directories.disks.remember(active);
    if (!container)
      await giveToProgram(unit, directory, { isNew: !hasActive, isOwn: name.owner === service });
    const partial = directories.beside(directory, name, { kind: "partial", generation });
    const complete = directories.beside(directory, name, { kind: "image", generation });
    if (!container || mount.target === podMountPoint) continue;
    const filling = { target: mount.target, directory, partial, complete };
    if (mount.importFrom && volume?.imported) {
      const problem = await directories.exclusively(name, () => importPath(volume, filling, host));
      if (problem !== null) return problem;
      continue;
    }
    const seeding = own && { unit, own, image: image ?? container.image, mount, volume, generation, filling };
    if (seeding) await directories.exclusively(name, () => seedVolume(seeding, host));
    const seed = seedPathOf(unit, mount.target);
    // The application may have emptied its volume on purpose.
    if (seed && !volume?.hasData)
      await directories.exclusively(name, () =>
        fillFromImage("/", { ...filling, target: seed }, { commands: host.commands, directories }),
      );
    if (!mount.options?.includes("nocopy")) await fill(name, filling);
  }
  if (!imageVolumes[0]) return null;
  // A named volume has had this check, and the user may have started it empty without the disk.
  if (!mounts.some(isNamedVolume)) {
    await directories.disks.assertMounted(imageVolumes[0].source);
    await directories.disks.remember(imageVolumes[0].source);
  }
  if (own) await inheritImageData(own, host);
  for (const { source: directory, target } of imageVolumes) {
    const name = { owner: unit.name, name: target };
    await directories.create(name, directory);
    await fill(name, { target, directory, partial: `${directory}.partial`, complete: `${directory}.image` });
  }
  if (own) await saveImageData(own, host);
  return null;
}

function seedPathOf({ settings, files }: ReplicaUnit, target: string): string | null {
  const index = settings.files?.findIndex((file) => file.kind === "seed" && file.target === target) ?? -1;
  return index < 0 ? null : `${files.stored}/${index}`;
}

/** For a replica that is already running, which an earlier release may have launched. */
export async function rememberDisks({ settings }: ReplicaUnit, { local }: ReplicaHost): Promise<void> {
  for (const mount of settings.volumes) {
    const directories = await local.directories();
    if (isNamedVolume(mount))
      await directories.disks.remember(directories.activePath(nameOfMount(settings.service, mount)));
    else if (!mount.readOnly) await directories.disks.remember(mount.source);
  }
}

/** Throws `services.unavailable` if the owner's record cannot be read. */
export function knownVolumes({ registry }: ClusterView, owner: string): readonly Volume[] {
  const volumes = recordsOf(registry, owner);
  if (typeof volumes === "string") throw unavailable(volumes);
  return volumes;
}

async function checkDisks(path: string, volume: Volume | null, disks: Disks): Promise<void> {
  const hasData = volume?.hasData ?? false;
  if (!hasData && volume?.task?.kind === "reset") await disks.waive(path);
  await disks.assertMounted(path, { hasData });
}

async function prepareHostPath(
  { source, create }: VolumeSpec,
  volume: Volume | null,
  isFile: () => Promise<boolean>,
): Promise<string | null> {
  if (existsSync(source)) return null;
  if (volume?.hasData) return missing(volume);
  if (!create && volume?.task?.kind !== "reset") return `volume source ${source} does not exist on this host`;
  // Without its configuration, a program could run with unsafe defaults.
  if (await isFile()) return `the file ${source} does not exist on this host; create it, or remove the mount`;
  const first = (await mkdir(source, { recursive: true })) ?? source;
  // The agent's umask must not keep the container's user out.
  for (let path = source; path.length >= first.length && path !== "/"; path = dirname(path))
    await chmod(path, 0o755);
  await syncPath(source);
  return null;
}

/** Copies the host path that a volume replaces, in the same crash-safe steps as an image's files. */
async function importPath(volume: Volume, filling: Filling, host: ReplicaHost): Promise<string | null> {
  if (volume.hasData || volume.task?.kind === "reset" || !(await needsFilling(filling))) return null;
  const { path, machine } = volume.imported!;
  const directories = await host.local.directories();
  await directories.disks.assertMounted(path);
  if (machine !== volume.machine || (await directoryInRoot("/", path)) === null)
    return `cannot import ${path}: it is a file, or not on ${volume.host}; mount a file read-only, or run agent volume import ${volumeId(volume)}`;
  await fillFromImage("/", { ...filling, target: path }, { commands: host.commands, directories });
  return null;
}

/** A volume whose user is unknown is writable by all. Only root can enter its parent directory. */
async function giveToProgram(
  unit: ReplicaUnit,
  path: string,
  { isNew, isOwn }: { isNew: boolean; isOwn: boolean },
): Promise<void> {
  if (!isNew && !isOwn) return;
  const { owner } = await processSettingsOf(unit);
  if (owner) await chown(path, owner.uid, owner.gid);
  else if (isNew) await chmod(path, 0o777);
  if (isNew) await syncPath(path);
}

function missing(volume: Volume): string {
  return `the directory of volume ${volumeId(volume)} is missing on ${volume.host}; put it back, or ${waysOut(volume)}`;
}
