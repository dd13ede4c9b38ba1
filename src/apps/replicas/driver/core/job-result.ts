/** Reads the result of a job from the state of its unit. */
import type { SystemdState } from "../../../../units/core/state.ts";
import { type Cause, exitCause, type Workload } from "./causes.ts";

export interface JobResult extends Partial<Cause> {
  readonly health: "succeeded" | "failed";
  readonly exitStatus?: number;
}

export const interrupted: JobResult = { health: "failed", problem: "interrupted before it finished" };

/** SIGHUP, SIGINT, SIGPIPE and SIGTERM, which systemd counts as a clean exit. */
const cleanSignalStatuses: readonly number[] = [129, 130, 141, 143];

/** Null while the job may still run. Until it `hasBegun`, an inactive unit may be waiting for its dependencies. */
export function jobResultOf(state: SystemdState, hasBegun: boolean, workload: Workload): JobResult | null {
  const { active, sub, exitStatus } = state;
  const hasExited = active === "active" && sub === "exited";
  if (hasExited && !cleanSignalStatuses.includes(exitStatus ?? 0))
    return { health: "succeeded", exitStatus: exitStatus ?? 0 };
  if (hasExited || active === "failed")
    return {
      health: "failed",
      ...exitCause(state, workload),
      ...(exitStatus !== undefined && { exitStatus }),
    };
  return active === "inactive" && hasBegun ? interrupted : null;
}
