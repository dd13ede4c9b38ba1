/** Units, machines and states in fleet's JSON (fleet.md 1.3): empty strings, lists and maps are left out. */
import { withHiddenValues } from "../core/hidden-values.ts";
import type { MachineView, UnitStateView, UnitView } from "../core/service.ts";
import { historyOf } from "../core/state.ts";

export function unitResource(unit: UnitView, hidesValues = false): object {
  const options = hidesValues ? withHiddenValues(unit.options) : unit.options;
  return present({
    name: unit.name,
    options: options.map(({ section, name, value }) => ({ section, name, value })),
    desiredState: unit.desiredState,
    currentState: unit.currentState,
    machineID: unit.machineId,
  });
}

export function machineResource(machine: MachineView): object {
  return present({ id: machine.id, primaryIP: machine.primaryIp, metadata: machine.metadata });
}

export function stateResource(state: UnitStateView): object {
  const fields = present({
    name: state.name,
    hash: state.hash,
    machineID: state.machineId,
    systemdLoadState: state.load,
    systemdActiveState: state.active,
    systemdSubState: state.sub,
  });
  // fleet has no such fields, and its clients ignore them.
  return { ...fields, ...historyOf(state) };
}

function present(fields: Record<string, string | readonly object[] | object | null>): object {
  return Object.fromEntries(
    Object.entries(fields).filter(([, value]) => {
      if (value === null || value === "") return false;
      return typeof value === "string" || Object.keys(value).length > 0;
    }),
  );
}
