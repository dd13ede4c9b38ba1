/** Runs a task on volumes as a step of an operation. A task that a change of leader has aborted is started again. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { isRunning, type Task, volumeId } from "../../../spec/model/volumes.ts";
import { isLive } from "../core/groups.ts";
import { interruption } from "../core/tasks.ts";
import type { TaskProgress, TaskStart } from "../core/views.ts";
import type { VolumeLeader } from "./leader.ts";
import { abandonTask, performTask, type TaskRecorder } from "./tasks.ts";

/** Each attempt may stop the replica. */
const attemptsMax = 3;
const restartMsMax = 60_000;

/**
 * Performs the task in the operation's result. Without one, and for each further attempt, it first calls `record`, which must record a task
 * with this recorder. Save `noTask` before the operation's next task. Rejects with ServiceError if the task fails.
 */
export async function finishTask(
  operation: RunningOperation<unknown, TaskProgress>,
  leader: VolumeLeader,
  record: (recorder: TaskRecorder) => Promise<unknown>,
): Promise<TaskStart> {
  const save: TaskRecorder["save"] = ({ write }, task) => {
    operation.signal.throwIfAborted();
    const { attempts } = operation.record.result;
    const lines =
      attempts.length > 0 ? [`${task.volumes.join(", ")}: the leader changed; starting again`] : [];
    operation.save(write, { task, attempts: [...attempts, task.task!] }, ...lines);
  };
  if (!operation.record.result.task) await record({ save });
  for (;;) {
    const { task, attempts } = operation.record.result;
    if (await performTask(leader, task!, operation)) return task!;
    const { problem, isInterrupted } = recordedOutcome(task!, operation, leader);
    if (problem === null) return task!;
    try {
      operation.signal.throwIfAborted();
      if (!isInterrupted || attempts.length >= attemptsMax) throw conflict(problem);
      await awaitSource(task!, operation, leader);
      await record({ save, replaces: task });
    } catch (error) {
      // After a failure of the store or a change of leader, the procedure runs again.
      if (error instanceof ServiceError && !leader.signal.aborted) await abandonTask(leader, task!);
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

/** What the records say about a task that is not being performed. One that still holds its volumes was interrupted. */
function recordedOutcome(
  { task: id, volumes }: TaskStart,
  { record }: RunningOperation<unknown, TaskProgress>,
  leader: VolumeLeader,
): Pick<Task, "problem" | "isInterrupted"> {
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
  return isRunning(task) ? interruption : task;
}
