/** The network's diff, without pauses. */
import { finish } from "../../src/base/steps.ts";
import { diffSteps } from "../../src/network/core/diff.ts";
import type { ActualState, Change, KernelState } from "../../src/network/core/kernel-state.ts";

/** The changes that make `desired` of `actual`. */
export function diff(actual: ActualState, desired: KernelState): Change[] {
  return finish(diffSteps(actual, desired));
}
