/** `agent unit list`: what is wanted of each unit, where it is, and what its machine reports. */
import { historyOf, type UnitHistory } from "../../units/core/state.ts";
import type { Handler } from "../command.ts";
import { failure } from "../errors.ts";
import { type FleetUnit, type FleetUnitState, isGlobal } from "../fleet-api.ts";
import { connectFleet } from "../fleet-connect.ts";
import { show } from "../output.ts";
import { table } from "../table.ts";
import { historyCells, historyHeader } from "./history.ts";
import { unitWord } from "./unit-name.ts";

/** One line of the list; a global unit has one for each machine that reports it. */
export interface Line extends UnitHistory {
  readonly name: string;
  readonly desired: string;
  readonly current: string;
  readonly machine: string;
  /** Empty if the name is unknown. */
  readonly host: string;
  readonly load: string;
  readonly active: string;
  readonly sub: string;
}

export function lines(
  units: readonly FleetUnit[],
  states: readonly FleetUnitState[],
  hosts: ReadonlyMap<string, string>,
): Line[] {
  return units.flatMap((unit) => {
    const global = isGlobal(unit);
    const own = states.filter((state) => state.name === unit.name);
    const shown: ReadonlyArray<FleetUnitState | undefined> = own.length > 0 ? own : [undefined];
    return shown.map((state) => ({
      name: unit.name,
      desired: unit.desiredState,
      current: global ? "global" : (unit.currentState ?? ""),
      machine: state?.machineID ?? unit.machineID ?? "",
      host: hosts.get(state?.machineID ?? unit.machineID ?? "") ?? "",
      load: state?.systemdLoadState ?? "",
      active: state?.systemdActiveState ?? "",
      sub: state?.systemdSubState ?? "",
      ...historyOf(state),
    }));
  });
}

function listText(list: readonly Line[]): string {
  const rows = list.map((line) => [
    line.name,
    line.desired,
    line.current,
    line.host || line.machine.slice(0, 8),
    line.active,
    line.sub,
    ...historyCells(line),
  ]);
  return table(["UNIT", "DESIRED", "CURRENT", "MACHINE", "ACTIVE", "SUB", ...historyHeader], rows);
}

/** All units, or those that are named. */
export const handleList: Handler = async (given, terminal) => {
  const fleet = await connectFleet(given, terminal);
  const names = given.list("unit").map((word) => unitWord(word).name);
  const [all, states, hosts] = await Promise.all([fleet.units(), fleet.states(), fleet.names()]);
  const missing = names.find((name) => !all.some((unit) => unit.name === name));
  if (missing !== undefined) throw failure(`unit ${missing} not found`);
  const units = names.length === 0 ? all : all.filter(({ name }) => names.includes(name));
  const list = lines(units, states, hosts);
  return show(given, terminal, list, () => listText(list));
};
