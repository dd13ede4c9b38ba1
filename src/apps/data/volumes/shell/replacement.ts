/** The steps that all tasks share which give volumes other data: moves, imports, restores and resets. */

import { projectOf } from "../../../spec/model/names.ts";
import { isHostPath, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { commit } from "../core/tasks.ts";
import type { TaskStart } from "../core/views.ts";
import type { RunningTask, VolumeLeader } from "./leader.ts";
import { recordTask, type TaskRequest } from "./tasks.ts";

/** Returns the volumes whose staged directory it has filled. The others start empty. */
type Fill = (task: RunningTask) => Promise<readonly Volume[]>;

/** `recordTask` for such a task. */
export async function recordReplacement(
  leader: VolumeLeader,
  request: TaskRequest,
  fill: Fill,
): Promise<TaskStart> {
  // The other kinds give up on a host that does not respond.
  if (request.kind !== "move") await leader.controller.assertNoLateHost();
  return recordTask(leader, request, (task) => replace(leader, task, fill));
}

async function replace(leader: VolumeLeader, task: RunningTask, fill: Fill): Promise<void> {
  const { volumes, signal } = task;
  const { kind, to } = volumes[0]!.task!;
  await prepareTarget(leader, task);
  const staged = await fill(task).catch((error: unknown) => {
    // No commit was proposed, so this need not wait until the store has recorded the failure.
    leader.deleteStaged(volumes);
    throw error;
  });
  const filled = new Set(staged.map(volumeId));
  await task.stopReplicas();
  const missing = new Set<string>();
  for (const volume of volumes) {
    const wasCopied = kind === "move" && filled.has(volumeId(volume));
    if (!wasCopied && (await leader.isMissing(volume, signal))) missing.add(volumeId(volume));
  }
  signal.throwIfAborted();
  await leader.step((change) => commit(change, volumes, { filled, missing }));
  void leader.settleAfterCommit(to, volumes);
}

/** Does the slow and fallible part on the new host while the replicas still run. */
async function prepareTarget(leader: VolumeLeader, { volumes, signal }: RunningTask): Promise<void> {
  const { to } = volumes[0]!.task!;
  for (const volume of volumes)
    if (!isHostPath(volume)) await leader.modules.hosts.checkTarget(to, volume, signal);
  if (volumes.some(({ machine }) => machine !== to)) await leader.pullImages(to, volumes, signal);
  const pooled = volumes.find((each) => each.task!.subvolume);
  if (pooled) await leader.preparePool(projectOf(pooled.owner), to, signal);
}
