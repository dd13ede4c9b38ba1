/**
 * Decides which replicas receive traffic, and when one that has been withdrawn may stop:
 *
 *     out of the endpoints ─► every host confirms ─► DrainFor= passes ─► the unit is removed (SIGTERM)
 *
 * For a replica with routes, hosts also report its open requests and connections, and it stops as soon as there are none.
 */

import ipaddr from "ipaddr.js";
import { utf8 } from "../../../../../base/bytes.ts";
import { crc32c } from "../../../../../base/crc32c.ts";
import { hasBrokenLink, isGone, isUnreachable, mayGetTraffic } from "../../../../../units/core/host-state.ts";
import {
  type Endpoint,
  type Endpoints,
  firstEphemeralPort,
  listedIn,
  routesIn,
  type SlotEndpoint,
  virtualRange,
} from "../../../../spec/model/endpoints.ts";
import { hasMembership } from "../../../../spec/model/membership.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { PublishedPort } from "../../../../spec/model/spec.ts";
import { choosePrimary, listedPrimary } from "../members/primary.ts";
import type { Cluster, Replica } from "../observe.ts";
import { contactWith, hostName, workloadOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { goalOf, recordKeys, type Version } from "../records.ts";
import { drainMsOf } from "../template.ts";
import { withFirewallFlags } from "./host-firewalls.ts";
import { reachedRoutes } from "./route-check.ts";
import { readyRoutes, routePortsOf, wantedRoutes } from "./routes.ts";

/** Longer than an agent's restart. A host that is down must not hold up rollouts for the whole agent TTL. */
const confirmationMsMax = 10_000;
const confirmationPollMs = 20;
const requestsPollMs = 100;
/** The default of DrainFor= for open requests. It can be generous, because the drain ends with the last of them. */
const requestDrainMs = 30_000;
/** A host must not be able to direct the others' traffic to their own loopback or link. */
const unroutable = ["loopback", "unspecified", "linkLocal", "multicast", "broadcast", "ipv4Mapped"];
/** By default, a subnet lease outlasts its agent by at least this time. */
const leaseLeftMs = 3_600_000;
const lostAddressesMax = 32;

/**
 * Whether a replica on a silent host may still run at its last address, as it does if only the agent has stopped. One that was moved or
 * restored elsewhere is no longer assigned to that host.
 */
export function mayStillRun({ name, unit, machine, condition, version }: Replica, plan: Plan): boolean {
  if (condition !== "gone") return condition === "suspect";
  const { table, catalog } = plan.cluster;
  const hasLease =
    unit.requirements.replica!.leased &&
    contactWith(machine!, projectOf(plan.state.name), plan.cluster) === "in touch";
  if ((catalog.registry.lostOf(unit) === "stop" && !hasLease) || table.isRemoved(machine!)) return false;
  if (plan.version(version)?.network === "host") return true;
  // Once its lease has ended, the subnet may be given to another host.
  return table.joined?.ids
    ? table.joined.hasSubnet(machine!)
    : !plan.hasLasted(`gone ${name}`, "", leaseLeftMs);
}

export function stopWithdrawn(plan: Plan): void {
  const { catalog } = plan.cluster;
  for (const replica of plan.withdrawn) {
    const { name } = replica;
    // The record that this leader first saw without the replica.
    const revision = Number(plan.first(`withdrawn ${name}`, `${catalog.endpointsRevision(plan.state.name)}`));
    const isOverdue = plan.hasLasted(`confirm ${name}`, "", confirmationMsMax);
    const version = plan.version(replica.version);
    const isRouted = version?.spec.routes !== undefined;
    const isConfirmed = allConfirm(revision, isRouted, plan.cluster);
    if (!isOverdue && !isConfirmed) {
      plan.wakeIn(confirmationPollMs);
      continue;
    }
    const drainMs = isRouted ? routedDrainMs(replica, version, isConfirmed, plan) : drainMsOf(version);
    if (plan.hasLasted(`drain ${name}`, "", drainMs))
      plan.removeNow(
        replica,
        drainMs === 0 ? "it has no open requests" : "its connections had time to finish",
      );
    else if (isRouted) plan.wakeIn(requestsPollMs);
  }
}

function routedDrainMs(replica: Replica, version: Version, isConfirmed: boolean, plan: Plan): number {
  const { table, now } = plan.cluster;
  const [address] = endpointOf(replica, plan)?.addresses ?? [];
  const reports = [...table.machines]
    .filter(([id]) => !isGone(id, { table, now }))
    .map(([, { report }]) => report.machine.ingress);
  if (reports.some((report) => report?.requests.includes(address!)))
    return version.spec.rollout.drainForMs ?? requestDrainMs;
  // No host sees the connections to a port that the replica opens on its host.
  const isUnknown =
    !isConfirmed || !address || (version.network === "host" && version.spec.publish.length > 0);
  const mayBeConnected = reports.some((report) => !report || report.connections.includes(address!));
  return isUnknown || mayBeConnected ? drainMsOf(version) : 0;
}

/** A silent host counts unless `isLost`: its kernel still routes by the old endpoints while its agent restarts. */
export function allConfirm(revision: number, isRouted: boolean, cluster: Cluster, isLost = isGone): boolean {
  const { table, catalog } = cluster;
  for (const [id, { report }] of table.machines) {
    const { balancer, ingress } = report.machine;
    const proxyLags = isRouted && (ingress?.revision ?? 0) < revision;
    if ((proxyLags || (balancer?.revision ?? revision) < revision) && !isLost(id, cluster)) return false;
  }
  return [...catalog.registry.machinesWithUnits].every((id) => table.machines.has(id) || isLost(id, cluster));
}

/** Call it last: it takes account of what the plan removes. */
export function updateEndpoints(plan: Plan): void {
  const { name, target } = plan.state;
  const before = plan.cluster.catalog.endpoints(name);
  const goal = plan.version(goalOf(plan.state)?.version);
  if (plan.isFinal || (goal ?? plan.version(target.version))?.spec.mode !== "service") return;
  const { serving, silent } = membersOf(plan, before);
  const members = [...serving, ...silent];
  // This starts their clocks.
  for (const replica of plan.replicas) if (replica.health === "unhealthy") plan.hasBeenUnlisted(replica);
  const versions = [goal, ...members.map(([{ version }]) => plan.version(version))].flatMap(
    (each) => each ?? [],
  );
  const published = new Map<string, Omit<PublishedPort, "port">>();
  for (const { port: _, ...each } of versions.reverse().flatMap((version) => portsOf(version, plan)))
    published.set(`${each.hostPort}/${each.protocol}`, each);
  const probe = goal?.spec.health?.probe;
  const ports = withFirewallFlags(name, [...published.values()], plan.cluster.catalog).sort(
    (a, b) => a.hostPort - b.hostPort || a.protocol.localeCompare(b.protocol),
  );
  const bound = ports.filter(({ address }) => address);
  const { primary, rivals } = choosePrimary(members, before, plan);
  // While a rollout adds or removes Primary=, the replicas without the check serve unless another passes it.
  const isUnchecked = ([{ version }]: [Replica, Endpoint]): boolean => !plan.version(version)?.spec.primary;
  const primaryOnly =
    Boolean(primary) || (versions.some(({ spec }) => spec.primary) && !members.some(isUnchecked));
  const hasMembers = members.some(([{ condition }]) => condition !== "gone");
  const starting =
    !primaryOnly && !hasMembers && goal && hasMembership(goal.spec) ? startingAddresses(plan) : [];
  const wanted = wantedRoutes(plan.state, plan.cluster.catalog);
  const listed = new Map(
    listedIn(before).map(({ unit, routePorts = {} }) => [unit, Object.values(routePorts)]),
  );
  const listOf = (entries: readonly [Replica, Endpoint][]): Endpoint[] =>
    entries.map(([replica, { routePorts: _outdated, ...endpoint }]) => {
      const version = plan.version(replica.version);
      const served = version ? reachedRoutes(plan, version, replica, listed.get(replica.name) ?? []) : [];
      const routePorts = routePortsOf(served, wanted);
      return routePorts ? { ...endpoint, routePorts } : endpoint;
    });
  const best = primary
    ? [primary]
    : receiversOf(serving.filter(isUnchecked), silent.filter(isUnchecked), before, plan);
  // Clients may still reach a host that is cut off from the replicas of the others.
  const cutOff = serving.filter(([{ machine }]) => hasBrokenLink(machine!, name, plan.cluster));
  const others = primaryOnly
    ? []
    : [...new Set([...silent, ...cutOff])].filter((entry) => !best.includes(entry));
  const replicas = listOf(best);
  const routes = wanted.length > 0 ? readyRoutes(wanted, replicas, before && routesIn(before)) : [];
  const lost = lostAddresses(
    before,
    [...serving, ...silent].map(([, endpoint]) => endpoint),
    starting,
    plan,
  );
  const after: Endpoints = {
    name,
    address: before?.address ?? freeAddress(name, plan.cluster),
    port: probe && "port" in probe ? probe.port : (goal?.spec.publish[0]?.port ?? 0),
    published: ports.filter(({ address }) => !address),
    ...(goal?.spec.resolvesToReplicas && { resolvesToReplicas: true }),
    ...(primaryOnly && { primaryOnly }),
    ...(rivals.length > 0 && { rivals }),
    ...(bound.length > 0 && { bound }),
    ...(ports.length > 0 &&
      versions.some(({ confined }) => confined) && {
        leftTo: portOwners(ports, before, plan),
        leftSince: plan.state.target.version,
      }),
    ...(starting.length > 0 && { starting }),
    slots: slotsOf(plan, before, replicas),
    ...(routes.length > 0 && { routes }),
    replicas,
    ...(others.length > 0 && { silent: listOf(others) }),
    ...(lost.length > 0 && { lost }),
    ...(before?.hold && { hold: before.hold }),
  };
  if (primary && primary[0].name !== listedPrimary(before))
    plan.failovers.push(`${primary[0].name} on ${hostName(primary[1].machine, plan.cluster)} is the primary`);
  if (JSON.stringify(after) !== JSON.stringify({ ...before, applyWithinMs: undefined }))
    plan.endpoints = after;
}

/** A client that waits for the reply of a dead host would otherwise wait for hours. An address that is in use again is no longer lost. */
function lostAddresses(
  before: Endpoints | undefined,
  members: readonly Endpoint[],
  starting: readonly string[],
  { cluster, state }: Plan,
): string[] {
  const { primary, pairing } = cluster.catalog.standby(projectOf(state.name)) ?? {};
  const inUse = new Set([...members.flatMap(({ addresses }) => addresses), ...starting]);
  const ofLostHosts = listedIn(before)
    .filter(({ machine }) => isGone(machine, cluster) || (machine === primary && pairing?.revoked))
    .flatMap(({ addresses }) => addresses.slice(0, 1));
  return [...new Set([...ofLostHosts, ...(before?.lost ?? [])])]
    .filter((address) => !inUse.has(address))
    .slice(0, lostAddressesMax);
}

/** A port stays with the host's program while that is restarted, or its clients would connect to a deployer's service. A new version tries again. */
function portOwners(
  ports: Endpoints["published"],
  before: Endpoints | undefined,
  { state, cluster: { table } }: Plan,
): NonNullable<Endpoints["leftTo"]> {
  const earlier = before?.leftSince === state.target.version ? before.leftTo : undefined;
  // A client's UDP socket looks like a listener.
  const lasting = ports.filter(
    ({ hostPort, protocol }) => protocol === "tcp" || hostPort < firstEphemeralPort,
  );
  const owners = lasting.map(({ hostPort, protocol }): [string, string[]] => {
    const port = `${hostPort}/${protocol}`;
    const busy = [...table.machines].filter(([, { report }]) =>
      report.machine.balancer?.busyPorts.includes(port),
    );
    return [port, [...new Set([...(earlier?.[port] ?? []), ...busy.map(([id]) => id)])].sort()];
  });
  return Object.fromEntries(owners.filter(([, machines]) => machines.length > 0));
}

function receiversOf(
  serving: [Replica, Endpoint][],
  silent: [Replica, Endpoint][],
  before: Endpoints | undefined,
  { state, cluster }: Plan,
): [Replica, Endpoint][] {
  if (serving.length === 0) {
    // These replicas may still work, and there is nothing better to send traffic to.
    const reachable = silent.filter(([{ machine }]) => !isUnreachable(machine!, cluster));
    return reachable.length > 0 ? reachable : silent;
  }
  // The few hosts that a new or overloaded leader hears from must not get the traffic of all.
  const listed = new Set(before?.replicas.map(({ unit }) => unit));
  const all = [...serving, ...silent.filter(([{ name }]) => listed.has(name))];
  const sound = all.filter(([{ machine }]) => mayGetTraffic(machine!, workloadOf(state.name), cluster));
  return sound.length > 0 ? sound.sort(([a], [b]) => a.serial - b.serial) : serving;
}

/** Of two units in a slot, the one that receives traffic has the name, or else one on a live host, or else the newer. */
function slotsOf(
  plan: Plan,
  before: Endpoints | undefined,
  serving: readonly Endpoint[],
): (SlotEndpoint | null)[] {
  const units = new Set(serving.map(({ unit }) => unit));
  const rank = ({ name, condition }: Replica): number =>
    2 * Number(units.has(name)) + Number(condition === "live");
  const slots: SlotEndpoint[] = [];
  for (const replica of plan.replicas.toSorted((a, b) => rank(a) - rank(b) || a.serial - b.serial)) {
    const { name, slot, report, condition } = replica;
    if (plan.isLeaving(replica) || (condition === "gone" && !mayStillRun(replica, plan))) continue;
    const known = before?.slots?.[slot - 1];
    // A new leader has no reports yet, and those of a gone host are forgotten.
    const found =
      !report && mayStillRun(replica, plan) && known?.unit === name ? known : endpointOf(replica, plan);
    if (found) slots[slot - 1] = { unit: name, addresses: found.addresses };
  }
  // A member that shuts down may be handing over to the others.
  const stopping = [
    ...plan.cluster.catalog.stopping(plan.state.name),
    ...plan.replicas.filter((replica) => plan.isLeaving(replica)).map(({ name }) => name),
  ];
  for (const [index, known] of (before?.primaryOnly && before.slots?.entries()) || [])
    if (known && stopping.includes(known.unit)) slots[index] ??= known;
  const length = Math.max(slots.length, Number(goalOf(plan.state)?.replicas) || 0);
  return Array.from({ length }, (_, index) => slots[index] ?? null);
}

function startingAddresses(plan: Plan): string[] {
  const starting = plan.replicas.filter(
    (replica) => replica.health === "starting" && !plan.isLeaving(replica),
  );
  return starting.flatMap((replica) => endpointOf(replica, plan)?.addresses ?? []);
}

function membersOf(
  plan: Plan,
  before: Endpoints | undefined,
): Record<"serving" | "silent", [Replica, Endpoint][]> {
  const known = new Map(listedIn(before).map((endpoint) => [endpoint.unit, endpoint]));
  const staying = plan.replicas.filter((replica) => !plan.isLeaving(replica) && !replica.isCutOff);
  const serving = staying.flatMap((replica): [Replica, Endpoint][] => {
    const endpoint = endpointOf(replica, plan);
    if (!endpoint) return [];
    // A restarted agent reports its running replicas as starting until it has checked them.
    const isAdopted =
      replica.health === "starting" &&
      replica.report?.active === "active" &&
      `${known.get(replica.name)?.addresses}` === `${endpoint.addresses}`;
    return replica.health === "healthy" || replica.health === "stable" || isAdopted
      ? [[replica, endpoint]]
      : [];
  });
  const silent = staying.filter(
    (replica) => mayStillRun(replica, plan) && known.get(replica.name)?.machine === replica.machine,
  );
  return { serving, silent: silent.map((replica) => [replica, known.get(replica.name)!]) };
}

function endpointOf({ name, machine, report, version: number }: Replica, plan: Plan): Endpoint | undefined {
  const version = plan.version(number);
  if (!version || !report || report.health === "succeeded" || machine === null) return undefined;
  const hostAddress = plan.cluster.table.machines.get(machine)?.report.machine.primaryIp;
  const addresses = (version.network === "host" ? [hostAddress] : [report.address, report.address6]).filter(
    isRoutable,
  );
  return addresses.length > 0 ? { unit: name, machine, addresses, ports: portsOf(version, plan) } : undefined;
}

export function isRoutable(address: string | undefined): address is string {
  if (address === undefined || !/^[\da-f.:]{2,45}$/.test(address)) return false;
  const isValid = ipaddr.IPv4.isValidFourPartDecimal(address) || ipaddr.IPv6.isValid(address);
  return isValid && !unroutable.includes(ipaddr.parse(address).range());
}

/** With Network=host, the replica itself listens on its ports. As in Docker, one with only internal networks publishes none. */
function portsOf({ network, spec }: Version, { cluster }: Plan): readonly PublishedPort[] {
  return network === "host" || cluster.catalog.isInternal(spec) ? [] : spec.publish;
}

/** Derived from the name, so that a service which is removed and deployed again usually keeps its address. */
function freeAddress(name: string, { catalog }: Cluster): string {
  const prefix = virtualRange.split(".", 2).join(".");
  for (let index = crc32c(0, utf8.encode(name)); ; index++) {
    const address = `${prefix}.${Math.floor(index / 254) % 256}.${(index % 254) + 1}`;
    if (!catalog.registry.records.has(recordKeys.address(address))) return address;
  }
}
