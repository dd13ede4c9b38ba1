/** How machines are shown to people, as fleetctl's users know them: `1a2b3c4d.../10.0.0.1`. */
import { AgentError } from "../../base/errors.ts";
import type { FleetApi, FleetMachine, FleetUnitState } from "../fleet-api.ts";

/** Of a machine that may not be known; `full` gives its whole id. */
export function placeText(id: string, machines: readonly FleetMachine[], full = false): string {
  const ip = machines.find((machine) => machine.id === id)?.primaryIP;
  return `${full ? id : `${id.slice(0, 8)}...`}${ip ? `/${ip}` : ""}`;
}

/** What is said of a unit that was started. */
export async function launchedText(
  { name, machineID, systemdActiveState }: FleetUnitState,
  machines: Machines,
): Promise<string> {
  const place = machineID ? ` on ${placeText(machineID, await machines.list())}` : "";
  return `Unit ${name} launched${place}${systemdActiveState === "inactive" ? ", and has exited" : ""}`;
}

/** The machines, asked for once. None when they are not known right now: what is shown beside them is still true. */
export class Machines {
  readonly #fleet: FleetApi;
  #list: Promise<FleetMachine[]> | undefined;

  constructor(fleet: FleetApi) {
    this.#fleet = fleet;
  }

  list(): Promise<FleetMachine[]> {
    this.#list ??= this.#fleet.machines().catch((error: unknown) => {
      if (!(error instanceof AgentError)) throw error;
      return [];
    });
    return this.#list;
  }
}
