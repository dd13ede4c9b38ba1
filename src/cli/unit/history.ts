/** A unit's restart count and last exit status, as listings show them. */
import type { UnitHistory } from "../../units/core/state.ts";

export const historyHeader: readonly string[] = ["RESTARTS", "EXIT"];

export function historyCells({ restarts = 0, exitStatus }: UnitHistory): string[] {
  return [`${restarts}`, `${exitStatus ?? ""}`];
}

/** Empty for a unit that has never ended. */
export function historyLine({ restarts = 0, exitStatus }: UnitHistory): string {
  if (restarts === 0 && exitStatus === undefined) return "";
  return `Restarts: ${restarts}; last exit status: ${exitStatus ?? "unknown"}\n`;
}
