/** Lists and measures a volume's snapshots and kept copies. */
import { AgentError } from "../../../../base/errors.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { Place, Volume } from "../../../spec/model/volumes.ts";
import { isLive } from "../core/groups.ts";
import type { RestorePoint } from "../core/views.ts";
import type { Standbys } from "../standby/shell/standbys.ts";
import type { VolumeLeader } from "./leader.ts";

/** Measuring reads the extents of every file, so a large volume gets only the sizes of its copies and its newest snapshots. */
const measureMs = 8000;

export async function restorePointsOf(
  volume: Volume,
  standbys: Standbys,
  leader: VolumeLeader,
): Promise<RestorePoint[]> {
  const { owner, name } = volume;
  const { clock, hosts } = leader.modules;
  const end = clock.now() + measureMs;
  const measure = async ({ machine, generation, subvolume }: Place, snapshot?: string) => {
    if (!subvolume || !isLive(machine, leader.cluster) || clock.now() >= end) return {};
    const request = { project: projectOf(owner), owner, name, generation, snapshot };
    return leader
      .briefly(machine, end - clock.now(), async (signal) => {
        // A host that has just returned may not have renamed the copy yet.
        if (snapshot === undefined) await leader.settle(machine, [volume], signal);
        return hosts.pool(machine, "pool-measure", request, signal);
      })
      .catch((error: unknown) => (error instanceof AgentError ? {} : Promise.reject(error)));
  };
  // The standby's snapshots can be restored after its promotion.
  const source = standbys.snapshotSourceOf(volume);
  const snapshots = source
    ? await leader.briefly(source.machine, measureMs, (signal) => standbys.snapshotsOf(source, signal))
    : [];
  if (source) standbys.of(source).rounds.history.noteListed(snapshots);
  const points: RestorePoint[] = [];
  for (const copy of volume.copies) {
    const { id, keptAt: time, host, sizeBytes, subvolume } = copy;
    const known = { sizeBytes, ownBytes: subvolume ? null : sizeBytes };
    points.push({ kind: "kept copy", time, host, copy: id, ...known, ...(await measure(copy)) });
  }
  for (const { name: snapshot, time } of snapshots.toReversed())
    points.push({
      kind: "snapshot",
      time,
      host: source!.host,
      sizeBytes: null,
      ownBytes: null,
      ...(await measure(source!, snapshot)),
    });
  return points.sort((a, b) => a.time - b.time);
}
