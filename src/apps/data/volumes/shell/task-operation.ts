/** Runs a task on volumes as a step of an operation. A task that a change of leader has aborted is started again. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { isRunning, type Task, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { isLive } from "../core/groups.ts";
import { interruptionOf, mustStayStopped } from "../core/tasks.ts";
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
      // An interrupted task keeps its problem after a cancellation too, because that says what has become of the data.
      if (!isInterrupted) operation.signal.throwIfAborted();
      if (!isInterrupted || operation.signal.aborted || attempts.length >= attemptsMax)
        throw conflict(problem);
      await prepareNextAttempt(task!, operation, leader);
      await record({ save, replaces: task });
    } catch (error) {
      // After a failure of the store or a change of leader, the procedure runs again.
      if (error instanceof ServiceError && !leader.signal.aborted) await abandonTask(leader, task!);
      throw error;
    }
  }
}

async function prepareNextAttempt(
  attempt: TaskStart,
  operation: RunningOperation<unknown, TaskProgress>,
  leader: VolumeLeader,
): Promise<void> {
  const volume = firstVolumeOf(attempt, leader);
  // Then the transaction that records the next attempt ends this one.
  if (!volume || mustStayStopped(volume)) return;
  await abandonTask(leader, attempt);
  if (volume.task?.kind !== "move") return;
  // The leader may have changed because the agent that has the data is restarting.
  const end = leader.cluster.now + restartMsMax;
  operation.show(`waiting for ${volume.host}`);
  await operation.until(() => isLive(volume.machine, leader.cluster) || leader.cluster.now > end);
}

function firstVolumeOf({ volumes }: TaskStart, leader: VolumeLeader): Volume | undefined {
  return leader.cluster.catalog.allVolumes().find((each) => volumeId(each) === volumes[0]);
}

/** What the records say about a task that is not being performed. One that still holds its volumes was interrupted. */
function recordedOutcome(
  attempt: TaskStart,
  { record }: RunningOperation<unknown, TaskProgress>,
  leader: VolumeLeader,
): Pick<Task, "problem" | "isInterrupted"> {
  const { task: id, volumes } = attempt;
  const volume = firstVolumeOf(attempt, leader);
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
  return isRunning(task) ? interruptionOf(task) : task;
}
