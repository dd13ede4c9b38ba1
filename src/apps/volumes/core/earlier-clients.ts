/** What only clients before 0.5.0 need. */
import { isActive, type Operation } from "../../operations/core/records.ts";
import { leaderChangedProblem, type TaskProgress, type VolumeView } from "./views.ts";

/** Such a client polls for the task that it started, and would start a move again itself. So all attempts look like one task. */
export function withOneTask(view: VolumeView, operations: readonly Operation[]): VolumeView {
  const { task } = view;
  for (const operation of task ? operations : []) {
    const result = operation.result as Partial<TaskProgress & { parts: TaskProgress[] }> | null;
    const progress = result?.parts?.find((part) => part.task?.volumes.includes(view.id)) ?? result;
    if (progress?.task?.task !== task!.id || !progress.task.volumes.includes(view.id)) continue;
    const restarts = isActive(operation) && task!.problem === leaderChangedProblem;
    const id = progress.attempts![0]!;
    return { ...view, task: { ...task!, id, ...(restarts && { phase: "copying", problem: null }) } };
  }
  return view;
}
