/** Runs a task on volumes as a step of an operation. A task that a change of leader has aborted is started again. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { isRunning, type Task, volumeId } from "../../../spec/model/volumes.ts";
import { isLive } from "../core/groups.ts";
import { interruption, mustStayStopped } from "../core/tasks.ts";
import { phaseText, type TaskProgress, type TaskStart } from "../core/views.ts";
import type { TaskRecorder, VolumeLeader } from "./leader.ts";

/** Each attempt may stop the replica. */
const attemptsMax = 3;
const restartMsMax = 60_000;

/**
 * Resolves when the task in the operation's result is done. Without one, and for each further attempt, it calls `start`, which must pass
 * `record` to the leader. Save `noTask` before the operation's next task. Rejects with ServiceError if the task fails.
 */
export async function finishTask(
  operation: RunningOperation<unknown, TaskProgress>,
  leader: VolumeLeader,
  start: (record: TaskRecorder) => Promise<unknown>,
): Promise<TaskStart> {
  const save: TaskRecorder["save"] = ({ write }, task) => {
    operation.signal.throwIfAborted();
    const { attempts } = operation.record.result;
    const lines =
      attempts.length > 0 ? [`${task.volumes.join(", ")}: the leader changed; starting again`] : [];
    operation.save(write, { task, attempts: [...attempts, task.task!] }, ...lines);
  };
  if (!operation.record.result.task) await start({ save });
  for (;;) {
    const { task, attempts } = operation.record.result;
    const { problem, isInterrupted } = await operation.untilDone(() => followTask(task!, operation, leader));
    if (problem === null) return task!;
    try {
      operation.signal.throwIfAborted();
      if (!isInterrupted || attempts.length >= attemptsMax) throw conflict(problem);
      await awaitSource(task!, operation, leader);
      await start({ save, replaces: task });
    } catch (error) {
      // After a failure of the store or a change of leader, the procedure runs again.
      if (error instanceof ServiceError && !leader.signal.aborted) await leader.abandon(task!);
      throw error;
    }
  }
}

/** The leader may have changed because the agent that has the data is restarting. */
async function awaitSource(
  { volumes }: TaskStart,
  operation: RunningOperation<unknown, TaskProgress>,
  leader: VolumeLeader,
): Promise<void> {
  const { catalog, now } = leader.cluster;
  const volume = catalog.allVolumes().find((each) => volumeId(each) === volumes[0]);
  if (volume?.task?.kind !== "move") return;
  operation.show(`waiting for ${volume.host}`);
  await operation.until(
    () => isLive(volume.machine, leader.cluster) || leader.cluster.now > now + restartMsMax,
  );
}

/** Passes the task's progress to the operation, and a cancellation to the task. Null while it runs. */
function followTask(
  { task: id, volumes, host }: TaskStart,
  { signal, show, record }: RunningOperation<unknown, TaskProgress>,
  leader: VolumeLeader,
): Pick<Task, "problem" | "isInterrupted"> | null {
  const volume = leader.cluster.catalog.allVolumes().find((each) => volumeId(each) === volumes[0]);
  if (!volume) {
    const isRemoval = record.kind === "remove" || record.kind === "remove-volume";
    return { problem: isRemoval ? null : `${volumes[0]} no longer exists; see agent events` };
  }
  const { task, generation } = volume;
  if (generation === id) return { problem: null };
  if (task?.id !== id)
    return {
      problem: `another task has started, so the result is unknown; see agent volume status ${volumes[0]}`,
    };
  if (!isRunning(task)) return task;
  if (leader.isOrphan(volume) && mustStayStopped(volume)) return interruption;
  // Half a deletion is of no use.
  if (signal.aborted && (task.kind !== "remove" || task.phase === "stopping"))
    leader.abort(volume, "it was cancelled; the data is as it was");
  show(`${volumes.join(", ")}: ${phaseText({ ...task, host })}`, leader.bytesOf(volume));
  return null;
}
