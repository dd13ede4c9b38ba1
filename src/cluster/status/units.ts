/** The machines and units in the status. */

import { UnitsError } from "../../units/core/errors.ts";
import { reservationOf } from "../../units/core/replica.ts";
import { drainingKey } from "../../units/core/report.ts";
import type { MachineView, UnitStateView, UnitView } from "../../units/core/service.ts";
import { historyOf } from "../../units/core/state.ts";
import type { UnitsModule } from "../../units/shell/units.ts";
import { rebootRequiredFeature } from "./core/drain.ts";
import type { AgentStatus, MachineStatus, UnitStatus } from "./document.ts";

/** The units' share of the status screen; `problem` says why nothing is known of machines. */
export type UnitsStatus = Pick<AgentStatus, "machines" | "units"> & {
  readonly problem: string | null;
  /** As `machines`, and also those that are gone without having left. */
  readonly reported: readonly MachineView[];
};

export interface UnitsStatusSource {
  /** Why this host runs no units at this moment, or null. */
  readonly problem: string | null;
  /** Without an engine it has the units, but no machines. Rejects with AgentError while the store does not respond. */
  status(): Promise<UnitsStatus>;
  /** Only the units that this host has loaded. */
  localStatus(): UnitStatus[];
}

export async function unitsStatus(units: UnitsModule): Promise<UnitsStatus> {
  return statusOf(await units.units(), await stateOrNone(units));
}

export function localUnitsStatus(units: UnitsModule, machine: string): UnitStatus[] {
  return units.localUnits().map(({ name, launched, active, sub, ...rest }) => {
    const state = launched ? "launched" : "loaded";
    return { name, desired: state, current: state, machine, active, sub, ...historyOf(rest) };
  });
}

interface KnownState {
  readonly machines: readonly MachineView[];
  readonly states: readonly UnitStateView[];
  readonly problem: string | null;
}

async function stateOrNone(units: UnitsModule): Promise<KnownState> {
  try {
    const [machines, states] = await Promise.all([units.machines({ withLost: true }), units.states()]);
    return { machines, states, problem: null };
  } catch (error) {
    if (!(error instanceof UnitsError) || error.code !== "units.no-leader") throw error;
    return { machines: [], states: [], problem: error.message };
  }
}

function statusOf(units: readonly UnitView[], cluster: KnownState): UnitsStatus {
  const assigned = Map.groupBy(units, ({ machineId }) => machineId);
  // A silent host may have lost power, so its last report does not say what runs there.
  const silent = new Set(
    cluster.machines.filter(({ condition }) => condition !== "live").map(({ id }) => id),
  );
  const current = cluster.states.filter(({ machineId }) => !silent.has(machineId));
  // Of a global unit the last machine's; of others that of the machine which is to have it.
  const states = new Map(current.map((state) => [state.name, state]));
  const targets = new Map(units.map(({ name, machineId }) => [name, machineId]));
  for (const state of current) if (targets.get(state.name) === state.machineId) states.set(state.name, state);
  return {
    problem: cluster.problem,
    reported: cluster.machines,
    machines: cluster.machines
      .filter(({ condition }) => condition !== "gone")
      .map(
        (machine): MachineStatus => ({
          id: machine.id,
          name: machine.name,
          ip: machine.primaryIp,
          metadata: machine.metadata,
          state: machine.condition,
          lastReportMs: machine.lastReportMs,
          units: assigned.get(machine.id)?.length ?? 0,
          capacity: machine.offer && {
            cpuMillis: machine.offer.cpuMillis,
            memoryBytes: machine.offer.memoryBytes,
          },
          reserved: reservationOf(assigned.get(machine.id) ?? []),
          draining: machine.draining || machine.metadata[drainingKey] === "true",
          needsReboot: machine.offer?.features.includes(rebootRequiredFeature),
        }),
      ),
    units: units.map((unit): UnitStatus => {
      const state = states.get(unit.name);
      return {
        name: unit.name,
        desired: unit.desiredState,
        current: unit.currentState ?? "",
        machine: unit.machineId ?? "",
        active: state?.active ?? "",
        sub: state?.sub ?? "",
        ...historyOf(state),
      };
    }),
  };
}
