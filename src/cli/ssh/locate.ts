/** Which machine a word means: the beginning of a machine's id, or a unit that is somewhere (fleet.md 2.4). */
import { failure } from "../errors.ts";
import { type FleetApi, type FleetMachine, isGlobal } from "../fleet-api.ts";
import { unitWord } from "../unit/unit-name.ts";

/** Throws `cli.failed`. */
export async function locate(fleet: FleetApi, word: string): Promise<FleetMachine> {
  const machines = await fleet.machines();
  const named = machines.filter(({ id }) => id.startsWith(word));
  const unit = await fleet.unit(unitWord(word).name);
  if (named.length > 0 && unit?.machineID)
    throw failure(`"${word}" matches both a machine and a unit; use --machine or --unit`);
  if (unit) return machineOfUnit(fleet, word, machines);
  return oneMachine(named, word);
}

/** Throws `cli.failed`. */
export async function machineOfUnit(
  fleet: FleetApi,
  word: string,
  known?: readonly FleetMachine[],
): Promise<FleetMachine> {
  const { name } = unitWord(word);
  const unit = await fleet.unit(name);
  if (!unit) throw failure(`Unit ${name} does not exist.`);
  if (isGlobal(unit)) throw failure(`unit ${name} is global; specify one of its machines`);
  if (!unit.machineID) throw failure(`Unit ${name} does not appear to be loaded.`);
  return machineById(known ?? (await fleet.machines()), unit.machineID);
}

/** Throws `cli.failed`. */
export function machineById(machines: readonly FleetMachine[], id: string): FleetMachine {
  const machine = machines.find((each) => each.id === id);
  if (machine) return machine;
  throw failure(`machine ${id} is not reporting, so its address is unknown`);
}

/** The only one of those that a prefix names. Throws `cli.failed`. */
export function oneMachine(named: readonly FleetMachine[], word: string): FleetMachine {
  if (named.length === 0) throw failure(`no machine or unit matches "${word}"`);
  if (named.length > 1) throw failure(`"${word}" matches ${named.length} machine IDs; use a longer prefix`);
  return named[0]!;
}
