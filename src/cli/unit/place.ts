/** How a unit's machine is shown: by host name, or as fleetctl does, `1a2b3c4d.../10.0.0.1`. */

import { AgentError } from "../../base/errors.ts";
import type { FleetApi, FleetMachine, FleetUnitState } from "../fleet-api.ts";
import type { Outcome } from "./each.ts";

/** Of a machine that may not be known; `full` gives its whole id. */
export function placeText(id: string, machines: readonly FleetMachine[], full = false): string {
  const ip = machines.find((machine) => machine.id === id)?.primaryIP;
  return `${full ? id : `${id.slice(0, 8)}...`}${ip ? `/${ip}` : ""}`;
}

/** The result of a verb for one unit. `state` is the state that the unit was seen to reach, or null if the command did not wait. */
export function unitOutcome(name: string, state: string | null, text: string | undefined): Outcome {
  return { text, json: { name, state, machine: null, host: null } };
}

/** The same for a unit that may be on a machine. */
export async function placedOutcome(
  { name, machineID }: { readonly name: string; readonly machineID?: string | undefined },
  state: string,
  machines: Machines,
): Promise<Outcome> {
  if (!machineID) return unitOutcome(name, state, `Unit ${name} ${state}`);
  const host = (await machines.names()).get(machineID) ?? null;
  const place = host ?? placeText(machineID, await machines.list());
  return { text: `Unit ${name} ${state} on ${place}`, json: { name, state, machine: machineID, host } };
}

/** The result for a unit that was started. */
export async function launchedOutcome(unit: FleetUnitState, machines: Machines): Promise<Outcome> {
  const { text, json } = await placedOutcome(unit, "launched", machines);
  const exited = unit.systemdActiveState === "inactive" ? ", and has exited" : "";
  return { text: `${text}${exited}`, json: { ...json, active: unit.systemdActiveState } };
}

/** The machines, asked for once. None when they are not known right now: what is shown beside them is still true. */
export class Machines {
  readonly #fleet: FleetApi;
  #list: Promise<FleetMachine[]> | undefined;
  #names: Promise<ReadonlyMap<string, string>> | undefined;

  /** fleetctl prints IDs and addresses, never names. */
  constructor(fleet: FleetApi, program: string) {
    this.#fleet = fleet;
    if (program === "fleetctl") this.#names = Promise.resolve(new Map());
  }

  names(): Promise<ReadonlyMap<string, string>> {
    this.#names ??= this.#fleet.names();
    return this.#names;
  }

  list(): Promise<FleetMachine[]> {
    this.#list ??= this.#fleet.machines().catch((error: unknown) => {
      if (!(error instanceof AgentError)) throw error;
      return [];
    });
    return this.#list;
  }
}
