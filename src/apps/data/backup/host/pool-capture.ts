/** Saves directories in a pool from a snapshot of their subvolume, so that no replica pauses. */
import { basename, dirname } from "node:path";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { parsePooledPath, subvolumePath } from "../../../replicas/driver/core/pool-layout.ts";
import type { Pools } from "../../../replicas/driver/host/pools.ts";
import type { Captured } from "../core/captured.ts";
import type { CaptureRequest } from "./capture.ts";
import type { Restic } from "./restic.ts";

/** Null if no source is in a pool, or if the snapshot lacks a nested subvolume. The caller runs one backup at a time. */
export async function fromSnapshot(
  request: CaptureRequest,
  restic: Restic,
  pools: Pools,
): Promise<Captured | null> {
  const targets = await Promise.all(request.sources.map(({ path }) => pools.reach(path)));
  const place = parsePooledPath(pools.root, targets.find((each) => each !== null) ?? "");
  if (!place) return null;
  const live = subvolumePath(pools.root, place.project, place.subvolume);
  if (!targets.every((each) => each?.startsWith(`${live}/`)))
    throw unavailable(
      "only some of the replica's volumes have moved into the pool; run the backup again when all have",
    );
  const snapshot = `${pools.pathOf(place.project)}/backup`;
  await pools.deleteSubvolumes([snapshot]);
  const time = Date.now();
  await pools.run("btrfs", "subvolume", "snapshot", "-r", live, snapshot);
  try {
    if (await pools.hasNestedSubvolume(live)) return null;
    const snapshots: string[] = [];
    for (const [index, { tags, parent }] of request.sources.entries()) {
      const path = snapshot + targets[index]!.slice(live.length);
      snapshots.push(
        await restic.saveDirectory(dirname(path), basename(path), { ...request, tags, time, parent }),
      );
    }
    return { time, snapshots, pauseMs: 0, method: "snapshot" };
  } finally {
    await pools.deleteSubvolumes([snapshot]);
  }
}
