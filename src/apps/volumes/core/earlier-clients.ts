/** What only clients before 0.5.0 need. */
import { isActive, type Operation } from "../../operations/core/records.ts";
import { leaderChangedProblem, progressOn, type VolumeView } from "./views.ts";

/** Such a client polls for the task that it started, and would start a move again itself. So all attempts look like one task. */
export function withOneTask(view: VolumeView, operations: readonly Operation[]): VolumeView {
  const { task } = view;
  for (const operation of task ? operations : []) {
    const progress = progressOn(view, operation.result);
    if (!progress) continue;
    const restarts = isActive(operation) && task!.problem === leaderChangedProblem;
    const id = progress.attempts[0]!;
    return { ...view, task: { ...task!, id, ...(restarts && { phase: "copying", problem: null }) } };
  }
  return view;
}
