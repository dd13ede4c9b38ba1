/** Restores volumes from the directories that earlier tasks have kept. */
import { projectOf } from "../../../spec/model/names.ts";
import type { KeptCopy, Volume } from "../../../spec/model/volumes.ts";
import { areInOneSubvolume } from "../core/commands.ts";
import { directoryAt } from "../core/tasks.ts";
import type { RequestOf } from "../host/requests.ts";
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
  const { machine, task: started } = task.volumes[0]!;
  if (machine === started!.to && areInOneSubvolume(volumes.map(copyOf), machine)) {
    const sources = volumes.map((volume) => directoryAt(volume, copyOf(volume)!));
    if (await fillBySnapshot(leader, task, sources)) return volumes;
  }
  const copied: Volume[] = [];
  for (const volume of volumes)
    if (!(await clone(leader, task, volume, copyOf(volume)!))) copied.push(volume);
  for (const isFinal of [false, true]) {
    if (isFinal) await task.stopReplicas();
    for (const volume of copied) {
      const source = directoryAt(volume, copyOf(volume)!);
      await leader.modules.hosts.copy(source, task.staged(volume), { ...task, isFinal });
    }
  }
  return volumes;
}

/** Stages all volumes of the task at once, if it replaces their subvolume. False if they must be copied. */
export async function fillBySnapshot(
  { modules: { hosts } }: VolumeLeader,
  task: RunningTask,
  sources: RequestOf<"pool-branch">["sources"],
): Promise<boolean> {
  const { id, volumes, signal } = task;
  if (!volumes.every((volume) => volume.task!.subvolume === id)) return false;
  const { owner, machine } = task.staged(volumes[0]!);
  const request = { project: projectOf(owner), generation: id, sources };
  // A missing source fails the task while the replicas still run.
  await hosts.pool(machine, "pool-branch", { ...request, dryRun: true }, signal);
  // The next round sends the difference between the two subvolumes. btrfs takes two files for the same if they have the same inode number
  // and were created in the same transaction, so the old subvolume must get no file once the new one exists.
  await task.stopReplicas();
  return hosts.pool(machine, "pool-branch", { ...request, dryRun: false }, signal);
}

/** Within one pool, the new directory shares the blocks of the copy. False if that is not possible. */
async function clone(
  { modules: { hosts } }: VolumeLeader,
  task: RunningTask,
  volume: Volume,
  copy: KeptCopy,
): Promise<boolean> {
  const to = task.staged(volume);
  if (!copy.subvolume || !volume.task!.subvolume || copy.machine !== to.machine) return false;
  // A host that has just returned may still be stopping the replica that used the copy.
  if (copy.machine !== volume.machine) await hosts.awaitUnused(copy.machine, volume, task.signal);
  await hosts.pool(to.machine, "pool-clone", { from: directoryAt(volume, copy), to }, task.signal);
  return true;
}
