/** The answers to `agent volume list` and `status`. */

import { isGone } from "../../../../units/core/host-state.ts";
import {
  type Cluster,
  hasPrimaryElsewhere,
  hostName,
  remedyFor,
} from "../../../rollout/controller/core/observe.ts";
import { standbyProblemTexts } from "../../../rollout/controller/core/standby/standby-problems.ts";
import { projectOf } from "../../../spec/model/names.ts";
import {
  isHostPath,
  isRunning,
  type Volume,
  volumeId,
  volumesDirectory,
  waysOut,
} from "../../../spec/model/volumes.ts";
import { activeUsersOf, isLive } from "./groups.ts";
import { keptCopyLines, type TaskStart, type VolumeView } from "./views.ts";

export function viewOf(volume: Volume, bytes: number | null, cluster: Cluster): VolumeView {
  const { owner, name, machine, sizeBytes, lastBackupAt, backupProblem, task } = volume;
  const host = cluster.table.nameOf(machine) || volume.host;
  const services = activeUsersOf(volume, cluster.catalog, cluster.table.isRemoved(volume.machine)).map(
    (state) => state.name,
  );
  const isUp = isLive(machine, cluster);
  const condition = isGone(machine, cluster) ? "down" : "not responding";
  return {
    id: volumeId(volume),
    name,
    type: isHostPath(volume) ? "host-path" : "named",
    services,
    host,
    machineId: machine,
    path: isHostPath(volume) ? name : `${volumesDirectory}/${owner}/${name}`,
    state: isRunning(task) ? "busy" : !isUp ? "unavailable" : services.length > 0 ? "in use" : "unused",
    slot: volume.slot,
    ...(volume.sharing && { sharing: volume.sharing }),
    sizeBytes,
    lastBackupAt,
    problems: [
      ...(isUp
        ? []
        : [
            cluster.table.isRemoved(machine)
              ? `its host ${host} was removed; turn it off and ${waysOut(volume, hasPrimaryElsewhere(volume, cluster.catalog))}`
              : `its host ${host} is ${condition}; ${remedyFor(volume, cluster)}`,
          ]),
      ...(volume.subvolume ? standbyProblemTexts(projectOf(owner), cluster) : []),
      ...(backupProblem ? [`its last backup failed: ${backupProblem}`] : []),
    ],
    copies: volume.copies.map(({ id, host, keptAt, cause, sizeBytes }) => ({
      id,
      host,
      keptAt,
      cause,
      sizeBytes,
    })),
    task: task && {
      ...{ id: task.id, kind: task.kind, phase: task.phase },
      host: task.to === machine ? host : hostName(task.to, cluster),
      ...{ startedAt: task.startedAt, bytes, problem: task.problem },
    },
  };
}

/** What a finished task has done to each of its volumes, such as `moved to`. */
export function outcomeLines({ volumes, host }: TaskStart, outcome: string, cluster: Cluster): string[] {
  return cluster.catalog
    .allVolumes()
    .filter((each) => volumes.includes(volumeId(each)))
    .flatMap((each) => [
      `${volumeId(each)}: ${outcome} ${host}`,
      ...keptCopyLines(viewOf(each, null, cluster)),
    ]);
}
