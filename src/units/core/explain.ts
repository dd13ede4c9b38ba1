/** Why a unit is where it is, or nowhere: one sentence, and what speaks against each machine. */
import type { PlacedMachine, PlacedUnit } from "./placement.ts";
import type { DesiredState, LostMode } from "./state.ts";

export interface MachineVerdict {
  readonly id: string;
  readonly name: string;
  /** Units that count on it; the least loaded machine is chosen. */
  readonly units: number;
  /** Why it cannot have the unit now; null if it can. */
  readonly obstacle: string | null;
}

export interface UnitExplanation {
  readonly unit: string;
  readonly desiredState: DesiredState;
  readonly global: boolean;
  readonly lost: LostMode;
  readonly machineId: string | null;
  readonly reason: string;
  /** In the order in which they are considered. */
  readonly machines: readonly MachineVerdict[];
}

/** Why the machine takes no unit at all. */
export function unavailability({ metadata, condition, draining }: PlacedMachine): string | undefined {
  if (metadata === null && condition !== "gone") return "has not reported yet";
  if (condition !== "live") return `is ${condition}`;
  return draining ? "is draining" : undefined;
}

/** The sentence. */
export function reasonOf(
  { unit, at, pending, reason }: PlacedUnit,
  lost: LostMode,
  machines: readonly MachineVerdict[],
): string {
  if (unit!.desired === "inactive") return "desired state is inactive";
  if (unit!.requirements.global) return "global unit; runs on every eligible machine";
  if (pending) return `scheduling decision is being committed: ${reason}`;
  if (at?.condition === "gone" && lost === "wait")
    return `machine ${at.id} is gone, and Lost=wait keeps the unit there until it returns`;
  if (at?.condition === "gone") return `machine ${at.id} is gone, and no other machine is eligible`;
  if (at) return reason ?? `scheduled to machine ${at.id} by a previous engine; the placement is still valid`;
  if (machines.length === 0) return "no machines are reporting to the engine";
  return machines.some(({ obstacle }) => obstacle === null)
    ? "waiting to be scheduled"
    : "no eligible machine";
}
