/** Restores volumes from the directories that earlier tasks have kept. */
import type { KeptCopy, Volume } from "../../spec/volumes.ts";
import { directoryAt } from "../core/tasks.ts";
import type { RunningTask, VolumeLeader } from "./leader.ts";

/** Fills the staged directories of the task's volumes that have a copy, and returns those volumes. The copies stay as they are. */
export async function fillFromCopies(
  leader: VolumeLeader,
  task: RunningTask,
  copyOf: (volume: Volume) => KeptCopy | undefined,
): Promise<Volume[]> {
  const volumes = task.volumes.filter(copyOf);
  // The host may still be renaming the directory that the previous task replaced.
  for (const volume of volumes) await leader.settle(copyOf(volume)!.machine, [volume], task.signal);
  for (const isFinal of [false, true]) {
    if (isFinal) await task.stopReplicas();
    for (const volume of volumes) {
      const source = directoryAt(volume, copyOf(volume)!);
      await leader.modules.hosts.copy(source, task.staged(volume), { ...task, isFinal });
    }
  }
  return volumes;
}
