/** Compares the directories that a host has with the records, so that no data stays on a disk without being listed. */

import { hostName } from "../../../rollout/controller/core/observe.ts";
import { adoptRemoved } from "../../../rollout/controller/core/slots/unrecorded.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { isRunning, type Volume, type VolumeName } from "../../../spec/model/volumes.ts";
import { type Change, volumeLimits } from "./tasks.ts";

export interface FoundDirectory extends VolumeName {
  readonly generation: number;
  /** `active` is the one that replicas mount. `staged` is being filled, or was left by a task that failed. */
  readonly state: "active" | "kept" | "staged";
  readonly sizeBytes: number | null;
  /** Set if it is in a pool. */
  readonly subvolume?: number | undefined;
}

/** A host's report is input, and must not fill the store. */
const unclaimedPerHostMax = 256;

/** `found` are the directories of one owner, whose record has not changed since the survey began. Returns the staged ones to delete. */
export function recordSurvey(
  { cluster, records }: Change,
  machine: string,
  found: readonly FoundDirectory[],
): FoundDirectory[] {
  const { catalog, wallMs } = cluster;
  const host = hostName(machine, cluster);
  const leftovers: FoundDirectory[] = [];
  const isUnclaimed = ({ services, task }: Volume): boolean => services.length === 0 && !task;
  let unclaimed = catalog.allVolumes().filter((each) => each.machine === machine && isUnclaimed(each)).length;
  for (const directory of found) {
    const { owner, generation, state, sizeBytes } = directory;
    if (!records.isReadable(owner)) continue;
    if (state === "active" && unclaimed < unclaimedPerHostMax) adoptRemoved(directory, records, cluster);
    const instances = records.instances(directory);
    if (instances.some(({ task }) => isRunning(task))) continue;
    const isThis = (place: { machine: string; generation: number }): boolean =>
      place.machine === machine && place.generation === generation;
    const here = records.on(machine, directory);
    const keeper = instances.find(({ copies }) => copies.some(isThis));
    if (here && (isThis(here) || (state === "active" && generation > here.generation))) {
      if (generation !== here.generation) adopt(here, directory);
      else if (sizeBytes !== here.sizeBytes) records.put({ ...here, sizeBytes });
    } else if (keeper) {
      const copies = keeper.copies.map((copy) => (isThis(copy) ? { ...copy, sizeBytes } : copy));
      if (JSON.stringify(copies) !== JSON.stringify(keeper.copies)) records.put({ ...keeper, copies });
    } else if (state === "staged") {
      // A later generation belongs to a task that this store does not know, because it was restored from a snapshot.
      if (generation <= records.of(owner).lastGeneration) leftovers.push(directory);
    } else if (state === "active" && !here && instances.every((each) => isUnclaimed(each) && each.hasData)) {
      if (unclaimed++ >= unclaimedPerHostMax) continue;
      const beside = records.of(owner).volumes.find((each) => each.machine === machine);
      const volume = records.add(directory, { machine, host, generation, createdAt: wallMs }, beside?.slot);
      records.put({ ...volume, hasData: true, sizeBytes });
    } else if (
      instances[0] &&
      instances[0].copies.length < volumeLimits.copies - 1 &&
      isLeftOver(directory)
    ) {
      const { copies } = instances[0];
      const id = Math.max(0, ...copies.map((copy) => copy.id)) + 1;
      records.put({
        ...instances[0],
        copies: [
          ...copies,
          {
            id,
            machine,
            host,
            generation,
            keptAt: wallMs,
            cause: "found",
            sizeBytes,
            ...(directory.subvolume && { subvolume: directory.subvolume }),
          },
        ],
      });
    }
  }
  return leftovers;

  /** The host has later data than a restored store knows. */
  function adopt(volume: Volume, { generation, sizeBytes, subvolume }: FoundDirectory): void {
    const project = projectOf(volume.owner);
    const standby = subvolume ? records.standby(project) : undefined;
    const isPooled = standby?.primary === machine && subvolume! >= standby.subvolume;
    if (isPooled) records.putStandby(project, { ...standby, subvolume: subvolume! });
    records.put({ ...volume, generation, sizeBytes, subvolume: isPooled ? subvolume : undefined });
  }

  /** An active directory beside a record for this host is about to be settled. */
  function isLeftOver(directory: FoundDirectory): boolean {
    return directory.state === "kept" || !records.on(machine, directory);
  }
}
