import type { ApiClient } from "../client.ts";
import { FleetApi, type FleetUnit, isGlobal } from "../fleet-api.ts";

export interface Occupant {
  readonly unit: string;
  /** Null for a unit that will move, or is stopping. */
  readonly staysBecause: string | null;
  /** Why it cannot stop yet. */
  readonly waitsFor?: string;
}

/** None if the endpoint does not serve the routes of services. */
export async function replicasOn(machine: string, client: ApiClient): Promise<Occupant[]> {
  const found = await client.find("GET /argosy/v1/machines/:id/replicas", { params: { id: machine } });
  const replicas = found?.replicas ?? [];
  return replicas.map(({ unit, health, tiedBy, drainWaitsFor }) => ({
    unit,
    staysBecause: health === "draining" ? null : tiedBy,
    ...(drainWaitsFor && { waitsFor: drainWaitsFor }),
  }));
}

export async function occupantsOf(machine: string, client: ApiClient): Promise<Occupant[]> {
  const fleet = new FleetApi(client);
  const [replicas, units, states] = await Promise.all([
    replicasOn(machine, client),
    fleet.units(),
    fleet.states(),
  ]);
  const occupants = new Map(replicas.map((replica) => [replica.unit, replica]));
  const reported = new Set(states.filter(({ machineID }) => machineID === machine).map(({ name }) => name));
  for (const unit of units) {
    if (occupants.has(unit.name) || !(unit.machineID === machine || reported.has(unit.name))) continue;
    occupants.set(unit.name, { unit: unit.name, staysBecause: await reasonToStay(unit, machine, client) });
  }
  for (const unit of reported) if (!occupants.has(unit)) occupants.set(unit, { unit, staysBecause: null });
  return [...occupants.values()];
}

async function reasonToStay(unit: FleetUnit, machine: string, client: ApiClient): Promise<string | null> {
  if (isGlobal(unit)) return "it is a global unit";
  if (unit.machineID !== machine) return null;
  const explanation = await client.optional("GET /argosy/v1/units/:name/explain", {
    params: { name: unit.name },
  });
  if (explanation === null) return null;
  const fitsElsewhere = explanation.machines.some(({ id, obstacle }) => id !== machine && obstacle === null);
  return fitsElsewhere ? null : "no other machine is eligible";
}
