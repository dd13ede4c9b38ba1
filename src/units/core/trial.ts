/** Answers "where would these units go?" on the engine's placement model, and leaves the model as it was. */
import { type MachineVerdict, unavailability } from "./explain.ts";
import { byLoad, type PlacedMachine, type PlacedUnit, type Placement } from "./placement.ts";
import type { Unit } from "./registry.ts";

export interface TrialResult {
  readonly machine: string | null;
  /** Every machine's obstacle; computed only for a unit that fits nowhere, or on request. */
  readonly verdicts: readonly Omit<MachineVerdict, "name">[];
}

export interface Trial {
  /** Placed in this order. Their names must not be in the registry. */
  readonly units: readonly Unit[];
  /** Names of units to take off their machines first. */
  readonly without?: readonly string[];
  readonly withVerdicts?: boolean;
}

export function tryPlacing(
  placement: Placement,
  { units, without = [], withVerdicts }: Trial,
): TrialResult[] {
  const lifted = without.flatMap((name): [PlacedUnit, PlacedMachine][] => {
    const unit = placement.units.get(name);
    return unit?.at?.units.has(name) ? [[unit, unit.at]] : [];
  });
  for (const [unit, machine] of lifted) placement.leave(unit, machine);
  const guests = units.map((unit) => {
    const guest = placement.unit(unit.name);
    placement.describe(guest, unit);
    const machine = placement.find(guest, () => true);
    const verdicts = withVerdicts || !machine ? verdictsOf(placement, guest) : [];
    if (machine) placement.enter(guest, machine);
    guest.at = machine ?? null;
    return { guest, machine, verdicts };
  });
  for (const { guest, machine } of guests) {
    if (machine) placement.leave(guest, machine);
    guest.at = null;
    placement.describe(guest, null);
    placement.forget(guest);
  }
  for (const [unit, machine] of lifted) placement.enter(unit, machine);
  return guests.map(({ machine, verdicts }) => ({ machine: machine?.id ?? null, verdicts }));
}

function verdictsOf(placement: Placement, unit: PlacedUnit): TrialResult["verdicts"] {
  return [...placement.machines.values()].sort(byLoad).map((machine) => ({
    id: machine.id,
    units: machine.units.size,
    obstacle: unavailability(machine) ?? placement.obstacle(unit, machine) ?? null,
  }));
}
