/** Hosts that are taken out of service on purpose: how far a drain has come, and whether the host may be switched off. */
import { recordIn } from "../../../../../cluster/records/core/record.ts";
import type { HostDrain } from "../../../../../cluster/status/core/drain.ts";
import {
  lossObstacle,
  type QuorumObstacle,
  quorumText,
  type ServerFacts,
} from "../../../../../store/server/core/quorum.ts";
import { isReporting } from "../../../../../units/core/host-state.ts";
import type { Registry } from "../../../../../units/core/registry.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { isRunning } from "../../../../spec/model/volumes.ts";
import { isActive, type Operation, operationKey, operationsIn } from "../../../operations/core/records.ts";
import { isDrainedHost } from "../members/member-stops.ts";
import { awaitedMember } from "../members/replica-set.ts";
import { type Cluster, hostName, replicasOf } from "../observe.ts";
import { replicasOn } from "./describe.ts";

/** For the requests that the host's proxy has held until the end of the drain. */
export const releasedRequestsMs = 3000;

/** A unit on a drained host. */
interface Occupant {
  readonly unit: string;
  /** Null if it will move, or is stopping. */
  readonly staysBecause: string | null;
  /** Why it cannot stop yet. */
  readonly waitsFor?: string | undefined;
  /** The service or unit that would be down without the host. */
  readonly interrupts?: string | undefined;
}

/** The machine whose turn it is in a reboot, from its drain until its services are healthy again. */
export function rebootingHost({ records }: Registry): string | undefined {
  const reboot = operationsIn(records).find((each) => each.kind === "reboot" && isActive(each));
  return reboot && machineOf(reboot);
}

/** The drain or the reboot that stands for the host's present drain. One that ended before that began does not. */
export function drainOperationOf(machine: string, registry: Registry): Operation | undefined {
  const own = operationsIn(registry.records).findLast((each) => machineOf(each) === machine);
  return own && (isActive(own) || isWrittenSinceDrain(own, machine, registry)) ? own : undefined;
}

export function isWrittenSinceDrain(
  { id }: Operation,
  machine: string,
  { records, drains }: Registry,
): boolean {
  return recordIn(records, operationKey(id)).revision >= (drains.get(machine) ?? 0);
}

function machineOf({ kind, request, result }: Operation): string | undefined {
  if (kind === "drain") return (request as { machine?: string } | null)?.machine;
  if (kind === "reboot") return (result as { current?: { machine: string } } | null)?.current?.machine;
  return undefined;
}

/** Why the store would stop without this machine. Null for a worker. */
export function quorumObstacleOn(
  machine: string,
  servers: readonly ServerFacts[],
  cluster: Pick<Cluster, "table">,
): QuorumObstacle | null {
  const obstacles = serversOn(machine, servers, cluster).flatMap(({ id }) => lossObstacle(servers, id) ?? []);
  return obstacles[0] ?? null;
}

/** The server that the machine is. One that this leader knows nothing of could be any of them. */
function serversOn(
  machine: string,
  servers: readonly ServerFacts[],
  { table }: Pick<Cluster, "table">,
): readonly ServerFacts[] {
  const memberId = table.descriptionOf(machine)?.memberId;
  if (memberId !== undefined) return servers.filter(({ id }) => id === memberId);
  const name = table.nameOf(machine);
  return name === undefined ? servers : servers.filter((each) => each.name === name);
}

/** What has yet to leave the drained host, or to serve on its next one. */
export function moveObstacle(machine: string, cluster: Cluster): string | undefined {
  const { catalog, table } = cluster;
  const moving = occupantsOf(machine, cluster).find(({ staysBecause }) => staysBecause === null);
  if (moving?.waitsFor) return `${moving.unit} cannot stop yet, because ${moving.waitsFor}`;
  if (moving) return `${moving.unit} has not moved`;
  const volume = catalog.allVolumes().find((each) => {
    if (each.machine !== machine) return false;
    return isRunning(each.task) || (each.subvolume && catalog.standby(projectOf(each.owner))?.standby);
  });
  if (volume) return `${projectOf(volume.owner)} has not moved its data`;
  const mayTakeAddress = (id: string): boolean =>
    table.descriptionOf(id)?.ingressAddress?.state === "ready" &&
    isReporting(id, cluster) &&
    !isDrainedHost(id, catalog);
  if (table.descriptionOf(machine)?.ingressAddress?.isHeld && [...table.machines.keys()].some(mayTakeAddress))
    return "the ingress address has not moved";
  const isDraining = isBeingDrained(machine, catalog.registry);
  const starting = [...catalog.names].find(
    (name) => catalog.endpoints(name)?.hold || (isDraining && startsSinceDrain(name, machine, cluster)),
  );
  return starting && `${starting} is starting`;
}

/** Whether a running drain or reboot is stopping a replica of the service, or waiting for its successor. */
export function isMovedByDrain(service: string, cluster: Cluster): boolean {
  const { catalog } = cluster;
  return [...catalog.registry.drains.keys()].some(
    (machine) =>
      (catalog.hasStopping(service, machine) || startsSinceDrain(service, machine, cluster)) &&
      isBeingDrained(machine, catalog.registry),
  );
}

function isBeingDrained(machine: string, registry: Registry): boolean {
  const operation = drainOperationOf(machine, registry);
  return operation !== undefined && isActive(operation);
}

/** A replica that stops first leaves nothing on the host to wait for. */
function startsSinceDrain(service: string, machine: string, cluster: Cluster): boolean {
  const { catalog } = cluster;
  const state = catalog.state(service);
  if (!state || catalog.goalVersion(state)?.spec.mode !== "service") return false;
  const drainedAt = catalog.registry.drains.get(machine) ?? Number.POSITIVE_INFINITY;
  return replicasOf(service, cluster).some(
    (each) =>
      each.machine !== null && ["pending", "starting"].includes(each.health) && each.unit.order > drainedAt,
  );
}

/** A member of a database that must be up before the one that stays on this host stops. */
export function memberObstacle(machine: string, cluster: Cluster): string | undefined {
  for (const { service, slot } of replicasOn(machine, cluster)) {
    const member = slot && awaitedMember(cluster.catalog.state(service)!, slot, cluster);
    if (member && member.replica?.machine !== machine) return member.text;
  }
  return undefined;
}

export function drainOf(machine: string, servers: readonly ServerFacts[], cluster: Cluster): HostDrain {
  const name = hostName(machine, cluster);
  const occupants = occupantsOf(machine, cluster);
  const lists = {
    operation: drainOperationOf(machine, cluster.catalog.registry)?.id ?? null,
    moving: occupants
      .filter(({ staysBecause }) => staysBecause === null)
      .map(({ unit, waitsFor }) => ({ unit, ...(waitsFor && { waitsFor }) })),
    stays: occupants.flatMap(({ unit, staysBecause }) =>
      staysBecause ? { unit, reason: staysBecause } : [],
    ),
  };
  const waitsFor = moveObstacle(machine, cluster);
  if (waitsFor)
    return { ...lists, state: "draining", maySwitchOff: false, text: `${name} is draining: ${waitsFor}` };
  const problem = switchOffProblem(machine, occupants, servers, cluster);
  const text = problem ? `${name} is drained, but ${problem}` : `${name} is drained, and may be switched off`;
  return { ...lists, state: "drained", maySwitchOff: !problem, text };
}

function switchOffProblem(
  machine: string,
  occupants: readonly Occupant[],
  servers: readonly ServerFacts[],
  cluster: Cluster,
): string | undefined {
  if (!isReporting(machine, cluster)) return "does not respond";
  const quorum = quorumObstacleOn(machine, servers, cluster);
  if (quorum) return `must stay on: ${quorumText("it", quorum)}`;
  const drained = otherDrainedServers(machine, servers, cluster);
  const later = servers.map(
    (each): ServerFacts => (drained.includes(each) ? { ...each, state: "leaving" } : each),
  );
  if (quorumObstacleOn(machine, later, cluster))
    return `must stay on for the quorum until you undrain ${drained.map(({ name }) => name).join(", ")}`;
  const member = memberObstacle(machine, cluster);
  if (member) return `must stay on while ${member}`;
  const interrupted = new Set(occupants.flatMap(({ interrupts }) => interrupts ?? []));
  if (interrupted.size > 0) return `switching it off stops ${[...interrupted].join(", ")}`;
  const { catalog } = cluster;
  const projects = new Set([...catalog.names].map(projectOf));
  const copied = [...projects].filter((project) => catalog.standby(project)?.standby === machine);
  return copied.length > 0 ? `it still has the standby of ${copied.join(", ")}` : undefined;
}

/** A drained server may be switched off at any moment, so two drained servers never count on each other. */
function otherDrainedServers(
  machine: string,
  servers: readonly ServerFacts[],
  cluster: Cluster,
): ServerFacts[] {
  return [...cluster.catalog.registry.drains.keys()]
    .filter((id) => id !== machine && isReporting(id, cluster))
    .flatMap((id) => serversOn(id, servers, cluster));
}

function occupantsOf(machine: string, cluster: Cluster): Occupant[] {
  const { catalog, table } = cluster;
  const replicas = replicasOn(machine, cluster).map((replica): Occupant => {
    const { unit, service, slot, health, tiedBy, drainWaitsFor } = replica;
    const isService = slot > 0 && catalog.goalVersion(catalog.state(service)!)?.spec.mode === "service";
    // Another drained host may be switched off too.
    const runsElsewhere = replicasOf(service, cluster)
      .filter((each) => each.machine !== machine && !isDrainedHost(each.machine ?? "", catalog))
      .some((each) => each.health === "stable" || each.health === "healthy");
    const isNeeded = health !== "succeeded" && health !== "failed" && !(isService && runsElsewhere);
    return {
      unit,
      staysBecause: tiedBy,
      waitsFor: drainWaitsFor,
      interrupts: isNeeded ? service : undefined,
    };
  });
  const others = new Set([
    ...catalog.registry.assignedTo(machine).keys(),
    ...(isReporting(machine, cluster) ? table.machines.get(machine)!.units.keys() : []),
  ]);
  for (const { unit } of replicas) others.delete(unit);
  return [...replicas, ...[...others].map((unit) => plainOccupant(unit, machine, cluster))];
}

function plainOccupant(unit: string, machine: string, { catalog, engine }: Cluster): Occupant {
  if (catalog.registry.globalUnits.has(unit)) return { unit, staysBecause: "it is a global unit" };
  if (!catalog.registry.assignedTo(machine).has(unit)) return { unit, staysBecause: null };
  const hosts = engine.explain(unit)?.machines ?? [];
  if (hosts.some(({ id, obstacle }) => id !== machine && obstacle === null))
    return { unit, staysBecause: null };
  return { unit, staysBecause: "no other machine is eligible", interrupts: unit };
}
