/** Units as fleet's API shows them: the registry's facts and the state computed from what machines report (fleet.md 5). */
import type { Unit } from "../core/registry.ts";
import { requirementsOf } from "../core/requirements.ts";
import type { UnitStateView, UnitView } from "../core/service.ts";
import { type DesiredState, unknownState } from "../core/state.ts";
import type { StoredUnit } from "./unit-store.ts";

/** Units as the registry has them, in the order given. */
export function listUnits(
  units: readonly Omit<Unit, "order">[],
  states: readonly UnitStateView[],
): UnitView[] {
  const byPlace = new Map(states.map((state) => [`${state.name} ${state.machineId}`, state]));
  return units.map(({ name, content, desired, target, requirements: { global } }) => ({
    name,
    options: content.options,
    hash: content.hash,
    global,
    desiredState: desired,
    currentState: global ? null : currentState(content.hash, byPlace.get(`${name} ${target}`)),
    machineId: global ? null : target,
  }));
}

/** One unit as it was read from the store. */
export function viewOfUnit(name: string, stored: StoredUnit, states: readonly UnitStateView[]): UnitView {
  const { content, desired, seen } = stored;
  const requirements = requirementsOf(name, content.options);
  return listUnits([{ name, content, desired, target: seen.target, requirements }], states)[0]!;
}

/**
 * `launched` says that the target machine has called start, not that the unit is active. One that its service manager does not know yet is on the
 * way there, and may never arrive (a full disk). What runs of a former file says nothing of the present one.
 */
function currentState(hash: string, atTarget: UnitStateView | undefined): DesiredState {
  if (!atTarget || atTarget.load === unknownState.load || atTarget.hash !== hash) return "inactive";
  return atTarget.launched ? "launched" : "loaded";
}
