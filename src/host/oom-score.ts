/** Makes the agent the last choice of the kernel's out-of-memory killer. See proc_pid_oom_score_adj(5). */
import { writeFileSync } from "node:fs";
import { protectedOomScore } from "../base/oom-score.ts";
import { readOrEmpty } from "./read-file.ts";

export function ownOomScore(): number {
  return Number(readOrEmpty("/proc/self/oom_score_adj"));
}

/** A score that the unit file has set stays. Without CAP_SYS_RESOURCE, as in many containers, this does nothing. */
export function lowerOwnOomScore(): void {
  if (ownOomScore() === 0) setOomScore("self", protectedOomScore);
}

/** A child inherits the agent's score, although it may be what uses up the memory. */
export function resetOomScore(child: number): void {
  if (ownOomScore() < 0) setOomScore(child, 0);
}

function setOomScore(pid: number | "self", score: number): void {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, `${score}`);
  } catch {
    // The process has ended, or the change is not permitted.
  }
}
