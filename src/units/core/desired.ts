/** Which units a machine is to hold (fleet.md 7.1): those assigned to it, and global ones that fit. */
import type { UnitTask } from "./machine.ts";
import type { Registry, Unit } from "./registry.ts";
import { inConflict, machineFits } from "./requirements.ts";

/** Wanted units by name. Global ones are taken in name order; one that conflicts with a unit already taken is left out. */
export function desiredUnits(
  registry: Registry,
  machine: { readonly id: string; readonly metadata: Readonly<Record<string, string>> },
): Map<string, Unit> {
  const taken = new Map<string, Unit>();
  const current = { id: machine.id, metadata: registry.metadataOf(machine) };
  // Assigned units first: the engine has checked them against each other, and they outrank global ones.
  for (const unit of registry.assignedTo(machine.id).values())
    if (unit.desired !== "inactive") taken.set(unit.name, unit);
  for (const unit of wanted(registry.globalUnits)) {
    if (!machineFits(unit.requirements, current)) continue;
    const blocked = [...taken.values()].some((other) =>
      inConflict(unit.name, unit.requirements, other.name, other.requirements),
    );
    if (!blocked) taken.set(unit.name, unit);
  }
  return taken;
}

function wanted(units: ReadonlyMap<string, Unit>): Unit[] {
  return [...units.values()]
    .filter((unit) => unit.desired !== "inactive")
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * True if the task runs the unit's text, or stops the unit only to run it anew. A loaded file counts, because another unit can start it.
 * `unit` is undefined if the machine is not to hold it.
 */
export function leadsToStart(task: UnitTask, unit: Pick<Unit, "desired"> | undefined): boolean {
  if (task === "unload") return unit !== undefined;
  return task !== "stop" || unit?.desired === "launched";
}
