/** The work that an operator has started, and during which a host or a project may be down. */
import { drainingKey } from "../../../../../units/core/report.ts";
import {
  isActive,
  type Operation,
  type OperationKind,
  operationsIn,
} from "../../../operations/core/records.ts";
import type { Catalog } from "../catalog.ts";

const plannedKinds: readonly OperationKind[] = ["reboot", "drain", "handover", "return", "move", "pool-move"];

export function plannedOperations({ registry }: Catalog): Operation[] {
  return operationsIn(registry.records).filter((each) => isActive(each) && plannedKinds.includes(each.kind));
}

export type Absence =
  | { readonly state: "rebooting"; readonly operation: number }
  | { readonly state: "drained" };

/** Why the host may be off. Null if nothing was planned. */
export function plannedAbsence(machine: string, catalog: Catalog): Absence | null {
  // A reboot drains the host first.
  if (catalog.registry.metadataOf({ id: machine, metadata: {} })[drainingKey] !== "true") return null;
  const reboot = plannedOperations(catalog).find(
    ({ kind, result }) =>
      kind === "reboot" && (result as { current?: { machine: string } | null }).current?.machine === machine,
  );
  return reboot ? { state: "rebooting", operation: reboot.id } : { state: "drained" };
}

/** What an operator has to do for the data on such a host. It is never to give the data up. */
export function absenceAdvice({ state }: Absence): string {
  return state === "rebooting"
    ? "it starts again after the reboot, so no action is needed"
    : "it starts again when the host is back";
}
