/** What still runs on a drained host. The leader says so in the status; for one of the previous release, the command works it out. */
import type { HostDrain } from "../../cluster/status/core/drain.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";
import { FleetApi, type FleetUnit, isGlobal } from "../fleet-api.ts";

export interface Occupant {
  readonly unit: string;
  /** Null for a unit that will move, or is stopping. */
  readonly staysBecause: string | null;
  /** Why it cannot stop yet. */
  readonly waitsFor?: string;
}

export interface DrainProgress {
  readonly occupants: readonly Occupant[];
  /** All that can leave the host serves elsewhere. */
  readonly isDrained: boolean;
  /** Null if the leader has not said. */
  readonly drain: HostDrain | null;
}

export async function drainProgress(machine: string, client: ApiClient): Promise<DrainProgress> {
  const drain = await reportedDrain(machine, client);
  if (drain) {
    const occupants = [
      ...drain.moving.map((each) => ({ ...each, staysBecause: null })),
      ...drain.stays.map(({ unit, reason }) => ({ unit, staysBecause: reason })),
    ];
    return { occupants, isDrained: drain.state === "drained", drain };
  }
  const occupants = await occupantsOf(machine, client);
  const haveLeft = occupants.every(({ staysBecause }) => staysBecause !== null);
  return { occupants, isDrained: haveLeft && !(await holdsRequests(client)), drain: null };
}

export async function reportedDrain(machine: string, client: ApiClient): Promise<HostDrain | null> {
  const status = await client.optional("GET /argosy/v1/status");
  const drain = status?.hosts?.find(({ machineId }) => machineId === machine)?.drain;
  return drain && drain.state !== "unknown" ? drain : null;
}

/** A service that has left the host may not serve on its next one yet. */
async function holdsRequests(client: ApiClient): Promise<boolean> {
  const listed = await unlessFailed(client.call("GET /argosy/v1/services"));
  return listed?.services.some((each) => each.holdsRequests) ?? false;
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

async function occupantsOf(machine: string, client: ApiClient): Promise<Occupant[]> {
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
