/** Copies the data of an image's VOLUME into the named volume that takes its place. The original stays, for a rollback. */

import { existsSync } from "node:fs";
import { chmod, lstat, mkdir, readFile, rename, rm } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { unlessMissing } from "../../../../base/errors.ts";
import { replaceFile } from "../../../../host/replace-file.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import type { VolumeSpec } from "../../../spec/model/spec.ts";
import { nameOfMount, type Volume } from "../../../spec/model/volumes.ts";
import { deployedAt, type ImageData, pathsIn } from "../core/image-data.ts";
import { parsePooledPath, pooledPath } from "../core/pool-layout.ts";
import type { ImageVolume, ReplicaUnit } from "../core/unit.ts";
import { seedMarkerPath } from "../core/volume-layout.ts";
import { hasFiles } from "./disks.ts";
import { copyTree, directoryInRoot, type Filling, moveEntries, withImageRoot } from "./image-files.ts";
import { imageVolumeOf, withPredecessors } from "./image-volumes.ts";
import type { ReplicaHost } from "./replica-host.ts";

export interface Seeding {
  readonly unit: ReplicaUnit;
  readonly own: ImageData;
  readonly image: string;
  readonly mount: VolumeSpec;
  readonly volume: Volume | null;
  readonly generation: number;
  readonly filling: Filling;
}

/**
 * Leaves the data in `filling.complete`, from where `fillFromImage` moves it in. The receipt is written last, so a launch after a crash
 * starts over. The caller holds the volume's lock.
 */
export function seedVolume(seeding: Seeding, host: ReplicaHost): Promise<void> {
  const { unit, own, mount, generation, filling } = seeding;
  return withPredecessors(own, host, async (predecessors) => {
    for (const { name, data } of predecessors) {
      const sources: ImageVolume[] = [];
      for (const path of pathsIn(mount.target, data, own, unit)) {
        const each = imageVolumeOf(name, path, host);
        if (await hasFiles(each.source)) sources.push(each);
      }
      if (!sources[0]) continue;
      // The unit's name is part of it, so the data is copied again after a rollback has used it.
      const receipt = `${name} ${filling.directory} ${generation}\n`;
      const receiptPath = `${sources[0].source}.seeded`;
      if ((await unlessMissing(readFile(receiptPath, "utf8"))) === receipt) continue;
      await assemble(sources, seeding, host);
      await place(data, seeding, host);
      return replaceFile(receiptPath, receipt, { mode: 0o600 });
    }
  });
}

/** Builds what the container had at the mount point: the image's files, with the VOLUME paths over them. */
async function assemble(
  sources: readonly ImageVolume[],
  { image, filling: { target, partial } }: Seeding,
  { commands, local }: ReplicaHost,
): Promise<void> {
  const directories = await local.directories();
  await directories.removeTree(partial);
  if (relative(target, sources[0]!.target) !== "")
    await withImageRoot(image, commands, async (root) => {
      const files = await directoryInRoot(root, target);
      if (files !== null) await copyTree(files, partial, { commands, directories });
    });
  for (const each of sources) {
    let path = partial;
    for (const name of relative(target, each.target).split("/").filter(Boolean)) {
      await ensureDirectory(path);
      path = join(path, name);
    }
    await directories.removeTree(path);
    await copyTree(each.source, path, { commands, directories }).catch(async (error: unknown) => {
      await directories.removeTree(partial);
      throw error;
    });
  }
  await directories.sync(partial, new AbortController().signal);
}

/** Replaces a link, which could lead out of the volume. */
async function ensureDirectory(path: string): Promise<void> {
  if ((await unlessMissing(lstat(path)))?.isDirectory()) return;
  await rm(path, { force: true });
  await mkdir(path);
  await chmod(path, 0o755);
}

/**
 * The seed displaces only what a failed attempt with the same data has left, or what another service has put into a volume of this very
 * deploy. Whichever of the two is not used becomes a kept copy.
 */
async function place({ origin }: ImageData, seeding: Seeding, host: ReplicaHost): Promise<void> {
  const { unit, own, mount, volume, generation } = seeding;
  const { directory, partial, complete } = seeding.filling;
  const directories = await host.local.directories();
  const name = nameOfMount(unit.settings.service, mount);
  const markerPath = seedMarkerPath(directories.root, name);
  const marker = `${origin} ${generation}\n`;
  const earlier = await unlessMissing(readFile(markerPath, "utf8"));
  const isNew = volume?.task === null && volume.createdAt >= deployedAt(own, host.cluster);
  const isOccupied = await hasFiles(directory);
  const mayDisplace = earlier === null ? isNew : earlier === marker;
  const isVacant = !isOccupied && !existsSync(complete);
  const isUsed = !mount.readOnly && !mount.options?.includes("nocopy") && (isVacant || mayDisplace);
  const taken = (await directories.read(name)).sides.map((side) => side.generation + 1);
  const keptGeneration = Math.max(Math.floor(host.clock.wallMs()), generation + 1, ...taken);
  const entry = directories.sidePath(name, { kind: "kept", generation: keptGeneration });
  const subvolume = parsePooledPath(directories.root, directory)?.subvolume;
  const kept = subvolume ? pooledPath(directories.root, name, subvolume, keptGeneration) : entry;
  if (subvolume && (isOccupied || !isUsed)) await directories.link(entry, kept);
  if (isUsed) {
    await replaceFile(markerPath, marker, { mode: 0o600 });
    await directories.removeTree(complete);
    if (isOccupied) {
      await mkdir(kept, { recursive: true });
      await moveEntries(directory, kept);
    }
  } else host.logger.warn({ unit: unit.name, path: kept }, "data of an image's VOLUME saved as a kept copy");
  await rename(partial, isUsed ? complete : kept);
  await syncDirectory(dirname(directory));
}
