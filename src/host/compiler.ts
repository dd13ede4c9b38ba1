/**
 * Settings of V8's optimizing compilers. Their threads compete with the event loop for a small host's CPUs just when a load begins.
 * So in a store Maglev, the quick compiler, starts early and does little work, and Turbofan, the slow one, waits until the load has lasted.
 */
import { setFlagsFromString } from "node:v8";

/** A store serves many requests with little code. An orchestrator runs much code a few times for each deploy. */
export type Workload = "store" | "orchestrator";

const workloadFlags: Record<Workload, readonly string[]> = {
  store: ["--invocation-count-for-maglev=40", "--minimum-invocations-after-ic-update=30"],
  // Maglev keeps its default of 400 calls. Sparkplug, the baseline compiler, would compile nearly everything, and V8 never discards its code.
  orchestrator: ["--no-sparkplug"],
};

const flags = [
  // Both would compile the same code several times. Turbofan still applies them.
  "--no-maglev-inlining",
  "--no-maglev-loop-peeling",
  // V8 multiplies this by up to 60 KiB of bytecode, in a signed 32-bit integer.
  "--invocation-count-for-turbofan=30000",
];

/** For a process that has started, for the reason given at `paceCollector`. */
export function paceCompilers(workload: Workload): void {
  for (const flag of [...workloadFlags[workload], ...flags]) setFlagsFromString(flag);
}
