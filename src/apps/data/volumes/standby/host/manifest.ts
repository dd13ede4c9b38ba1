/** Finds the volumes in a snapshot. Another host may have written it, so its manifest and its links are input. */
import { lstat, readFile, realpath } from "node:fs/promises";
import { unlessMissing } from "../../../../../base/errors.ts";
import { jsonOrNull } from "../../../../../base/json.ts";
import { conflict, ServiceError } from "../../../../../cluster/records/core/service-error.ts";
import { pathIn } from "../../../../replicas/driver/core/pool-layout.ts";
import type { Pools } from "../../../../replicas/driver/host/pools.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { isSameName, type VolumeName, volumeId } from "../../../../spec/model/volumes.ts";
import { isManifest } from "../../host/requests.ts";
import type { PooledDirectory } from "../core/pool.ts";

export const manifestName = "manifest.json";
const manifestBytesMax = 2 ** 20;

/** Empty if it is missing or damaged. */
export async function manifestOf(snapshot: string): Promise<PooledDirectory[]> {
  const path = `${snapshot}/${manifestName}`;
  const found = await unlessMissing(lstat(path));
  const entries: unknown =
    found?.isFile() && found.size <= manifestBytesMax && jsonOrNull(await readFile(path, "utf8"));
  return isManifest(entries)
    ? entries.map(({ owner, name, generation }) => ({ owner, name, generation }))
    : [];
}

/** Rejects unless it is a directory, with no link on the way. */
export async function directoryInSnapshot(snapshot: string, volume: PooledDirectory): Promise<string> {
  const path = pathIn(snapshot, volume, volume.generation);
  const expected = pathIn(await realpath(snapshot), volume, volume.generation);
  if ((await unlessMissing(realpath(path))) === expected && (await lstat(path)).isDirectory()) return path;
  throw conflict(`the snapshot has no directory for ${volumeId(volume)}; use another, or a backup`);
}

export async function snapshotDirectory(
  pools: Pools,
  volume: VolumeName & { readonly snapshot: string },
): Promise<string> {
  const snapshot = `${await pools.open(projectOf(volume.owner))}/snapshots/${volume.snapshot}`;
  const entry = (await manifestOf(snapshot)).find((each) => isSameName(each, volume));
  if (entry) return directoryInSnapshot(snapshot, entry);
  throw new ServiceError(
    "services.not-found",
    `that snapshot does not have ${volumeId(volume)}; choose a later time`,
  );
}
