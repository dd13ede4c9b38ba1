/**
 * What is said of units of which nobody knows more: that they are as they were last told to be. A new engine has not heard of every machine
 * yet, and one that is slow to report is not idle. fleet, too, shows the last known state until a machine's TTL has passed (fleet.md 5).
 * What was asked for since, nobody has seen done: whoever waits for it is not to be told that it is.
 */
import type { Registry } from "./registry.ts";
import type { UnitStateView } from "./service.ts";

/**
 * States without systemd's words, of machines that the registry names: where the unit is assigned, and who has not let go of it. Orders up to
 * the revision `followedTo` count as carried out, later ones do not.
 */
export function presumedStates(registry: Registry, name: string, followedTo: number): UnitStateView[] {
  const unit = registry.units.get(name);
  const at = (machineId: string, launched: boolean): UnitStateView => {
    return { name, machineId, hash: unit?.content.hash ?? "", launched, load: "", active: "", sub: "" };
  };
  const states: UnitStateView[] = [];
  const isFollowed = unit !== undefined && unit.order <= followedTo;
  if (unit?.target && !(isFollowed && unit.desired === "inactive"))
    states.push(at(unit.target, (unit.desired === "launched") === isFollowed));
  const holder = registry.releases.get(name)?.machine;
  if (holder !== undefined && holder !== unit?.target) states.push(at(holder, true));
  return states;
}
