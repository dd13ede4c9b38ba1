/**
 * What the engine is to decide, written down plainly: after every decision it looks at everything again and takes the first thing
 * that has to be done. The real engine (units/core/engine) looks only at what a change touched.
 */
import type { Instant } from "../../../../src/base/ids.ts";
import { globMatches } from "../../../../src/units/core/glob.ts";
import type { MachineTable } from "../../../../src/units/core/machine-table.ts";
import type { Registry, Unit } from "../../../../src/units/core/registry.ts";
import { inConflict, machineFits } from "../../../../src/units/core/requirements.ts";

export function plainDecisions(registry: Registry, table: MachineTable, now: Instant): string[] {
  const units = [...registry.units.values()].sort(byName);
  const own = units.filter((unit) => !unit.requirements.global);
  const at = new Map(own.map((unit) => [unit.name, unit.target]));
  const decided = new Set<string>();
  const condition = (id: string) => table.conditionOf(id, now);
  const machines = [...table.machines.values()]
    .map(({ report }) => ({ ...report.machine, metadata: registry.metadataOf(report.machine) }))
    .filter(({ id }) => condition(id) !== "gone");
  type Machine = (typeof machines)[number];

  const here = (machine: Machine): Unit[] => {
    const found = own.filter((unit) => isUp(unit) && at.get(unit.name) === machine.id);
    for (const unit of units.filter((one) => one.requirements.global && isUp(one)))
      if (machineFits(unit.requirements, machine) && !found.some((other) => clash(unit, other)))
        found.push(unit);
    return found;
  };
  const names = (one: Unit, name: string) =>
    one.requirements.replaces.some((pattern) => globMatches(pattern, name));
  /** Units whose move makes this one move, however indirectly. */
  const above = (name: string, found = new Set<string>()): Set<string> => {
    const movers = units.filter((one) => one.name !== name && names(one, name)).map((one) => one.name);
    for (const mover of [...movers, ...(registry.units.get(name)?.requirements.peers ?? [])])
      if (!found.has(mover)) above(mover, found.add(mover));
    return found;
  };
  const replaces = (one: Unit, other: Unit): boolean =>
    one !== other && names(one, other.name) && !above(one.name).has(other.name);
  const able = (unit: Unit, machine: Machine): boolean => {
    const others = here(machine);
    return (
      machineFits(unit.requirements, machine) &&
      unit.requirements.peers.every((peer) => others.some((other) => other.name === peer)) &&
      !others.some((other) => clash(unit, other) || replaces(other, unit))
    );
  };
  const open = (): Machine[] =>
    machines
      .filter(({ id, draining }) => condition(id) === "live" && !draining)
      .sort((a, b) => here(a).length - here(b).length || (a.id < b.id ? -1 : 1));

  const hasToLeave = (unit: Unit): boolean => {
    const id = at.get(unit.name)!;
    if (!isUp(unit)) return true;
    const machine = machines.find((one) => one.id === id);
    if (!machine) return false;
    if (!able(unit, machine)) return true;
    return machine.draining && open().some((other) => able(unit, other));
  };
  const isSettled = (name: string): boolean => {
    const { machine, revision } = registry.releases.get(name)!;
    const known = table.machines.get(machine);
    return (
      condition(machine) === "gone" ||
      (!!known && known.report.revision >= revision && !known.units.has(name))
    );
  };
  const mayGo = (unit: Unit, to: Machine): boolean => {
    const release = registry.releases.get(unit.name);
    if (release && release.machine !== to.id && !isSettled(unit.name)) return false;
    return !machines.some(({ id }) => id !== to.id && table.machines.get(id)!.units.has(unit.name));
  };

  const next = (): string | undefined => {
    const undecided = own.filter((unit) => !decided.has(unit.name));
    const leaver = undecided.find((unit) => at.get(unit.name) !== null && hasToLeave(unit));
    if (leaver) return take(leaver.name, `unassign ${leaver.name} ${at.get(leaver.name)}`, null);
    for (const unit of undecided.filter(isUp)) {
      const from = at.get(unit.name)!;
      if (from !== null && (condition(from) !== "gone" || registry.lostOf(unit) === "wait")) continue;
      const to = open().find((machine) => mayGo(unit, machine) && able(unit, machine));
      if (to) return take(unit.name, `${from === null ? "assign" : "move"} ${unit.name} ${to.id}`, to.id);
    }
    const settled = [...registry.releases.keys()]
      .sort()
      .find((name) => !decided.has(name) && isSettled(name));
    return settled && take(settled, `settle ${settled} ${registry.releases.get(settled)!.machine}`);
  };
  const take = (name: string, decision: string, machine?: string | null): string => {
    decided.add(name);
    if (machine !== undefined) at.set(name, machine);
    return decision;
  };
  const decisions: string[] = [];
  for (let decision = next(); decision !== undefined; decision = next()) decisions.push(decision);
  return decisions;
}

function isUp(unit: Unit): boolean {
  return unit.desired !== "inactive";
}

function byName(a: Unit, b: Unit): number {
  return a.name < b.name ? -1 : 1;
}

function clash(one: Unit, other: Unit): boolean {
  return inConflict(one.name, one.requirements, other.name, other.requirements);
}
