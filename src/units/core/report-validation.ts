/**
 * Reduces a machine's report to what the engine may believe. Every report passes through here before it reaches the machine table, so
 * the engine, the service controller, DNS and the API read only validated fields.
 *
 * A value beyond its limit is truncated or dropped, never rejected: a host whose reports fail would lose its units.
 */

import ipaddr from "ipaddr.js";
import { lowestFormat } from "../../base/format.ts";
import { formatKnownTo } from "../../base/previous-release/hosts.ts";
import { printable } from "../../base/printable.ts";
import { validChecks } from "./host-checks.ts";
import type { KnownMachine } from "./machine-table.ts";
import type { Registry } from "./registry.ts";
import type { HostOffer } from "./replica.ts";
import {
  type AddressReport,
  addressHealths,
  type BalancerReport,
  firewallKinds,
  type IngressReport,
  type MachineDescription,
  type MachineReport,
  type ProbeResult,
  type RequestCounts,
  replicaReportPeriodMs,
  type TrafficReport,
  type UnitReport,
  watchSteps,
} from "./report.ts";
import { machineFits } from "./requirements.ts";
import { validRouteHistory } from "./route-history.ts";
import { replicaHealths } from "./state.ts";

/** What the servers of a secured cluster know about a host from its record and its subnet leases. */
export interface HostIdentity {
  readonly name: string;
  readonly address: string;
  readonly clientUrl: string;
  readonly isServer: boolean;
  /** In CIDR notation, of either family. */
  readonly subnets: readonly string[];
}

export interface ReportContext {
  readonly registry: Registry;
  /** The machine's entry in the table, from its earlier reports. */
  readonly known: KnownMachine | undefined;
  /** Null on a cluster without host records. */
  readonly host: HostIdentity | null;
}

export interface ValidReport {
  readonly report: MachineReport;
  /** False if a unit or an address was dropped. It may become valid later, so the next report must not be a delta. */
  readonly isComplete: boolean;
}

/** Lengths are in UTF-16 code units. */
export const reportLimits = {
  disks: 8,
  /** Incarnations, versions, hashes, systemd's states and features. */
  word: 128,
  name: 255,
  url: 2048,
  problem: 500,
  imageVolumes: 500,
  primaryFailure: 128,
  /** Enough for the ports of 500 routes. */
  ports: 3500,
  listeners: 256,
  metadataEntries: 1024,
  /** All keys and values together. */
  metadata: 32 * 1024,
  features: 512,
  missingFeatures: 16,
  busyPorts: 1024,
  busyAddresses: 1024,
  /** Of replicas, and of routes. */
  trafficEntries: 256,
  requests: 1_000_000_000,
  failingMs: 86_400_000,
  cpuMillis: 100_000_000,
  memoryBytes: 2 ** 50,
  restarts: 1_000_000_000,
  exitStatus: 255,
  pulledBytes: 2 ** 40,
  /** Beyond this total, a machine keeps only the units that the registry currently gives it. */
  units: 65_536,
} as const;

/** Parsing a report costs several times its size in memory. The fixed part has room for ten thousand units that the machine is stopping. */
export function reportBytesMax(machine: string, registry: Registry): number {
  const units = registry.assignedTo(machine).size + registry.globalUnits.size + registry.releases.size;
  return 2 * 1024 * 1024 + units * 4096;
}

export function validateReport(given: MachineReport, context: ReportContext): ValidReport {
  const { registry, known, host } = context;
  const offer = given.sameOffer === true && given.since > 0 && known?.report.machine.offer;
  const machine = { ...validMachine(given.machine, context), ...(offer && { offer }) };
  const mayHold = unitFilter(machine, context);
  const units = new Map<string, UnitReport>();
  let isComplete = true;
  for (const claimed of given.units) {
    const unit = mayHold(claimed.name) ? validUnit(claimed, host) : undefined;
    if (unit) units.set(unit.name, unit);
    if (!unit || (claimed.address && !unit.address) || (claimed.address6 && !unit.address6))
      isComplete = false;
  }
  const { challenged, ttlMs, session, sequence, since, formerly, periodMs } = given;
  const report: MachineReport = {
    ...{ machine, challenged, session, sequence, since },
    // The machine table limits the TTL, because the limit depends on the units that the machine has when it falls silent.
    ttlMs,
    incarnation: word(given.incarnation),
    ...(typeof formerly === "string" && { formerly: word(formerly) }),
    // A later revision would settle a release that this engine has not seen yet, for a unit that was dropped above.
    revision: Math.min(given.revision, registry.revision),
    ...(periodMs && { periodMs: Math.max(periodMs, replicaReportPeriodMs) }),
    units: [...units.values()],
    gone: given.gone.filter((name) => known?.units.has(name)),
    ...(given.left === true && { left: true }),
    ...(host && { subnets: host.subnets.join() }),
  };
  return { report, isComplete };
}

/**
 * A machine may report a unit that is assigned to it, that it has yet to release, or that is global and fits it. A unit that it reported
 * while this was so counts until it reports the unit as gone, because removing a global unit or a target key leaves no release.
 */
function unitFilter(
  machine: MachineDescription,
  { registry, known }: ReportContext,
): (name: string) => boolean {
  const { id } = machine;
  const current = { id, metadata: registry.metadataOf(machine) };
  return (name) => {
    if (registry.assignedTo(id).has(name) || registry.releases.get(name)?.machine === id) return true;
    if (known?.units.has(name) && known.units.size <= reportLimits.units) return true;
    const global = registry.globalUnits.get(name);
    return global !== undefined && machineFits(global.requirements, current);
  };
}

function validMachine(given: MachineDescription, { registry, host }: ReportContext): MachineDescription {
  const { id, draining, version, knownFormat, memberId, clientUrl, offer, balancer, ingress, fullDisks } =
    given;
  const reported = {
    name: line(given.name, reportLimits.name),
    primaryIp: line(given.primaryIp, reportLimits.name),
    ...(memberId !== undefined && { memberId: word(memberId) }),
    ...(clientUrl !== undefined && { clientUrl: line(clientUrl, reportLimits.url) }),
  };
  const recorded = host && {
    name: host.name,
    primaryIp: host.address,
    clientUrl: host.clientUrl,
    ...(!host.isServer && { memberId: "" }),
  };
  const identity = [
    `host=${(recorded ?? reported).name.toLowerCase()}`,
    `role=${(host?.isServer ?? memberId) ? "server" : "worker"}`,
    `machine=${id}`,
  ];
  return {
    ...{ id, ...reported, ...recorded, draining },
    metadata: validMetadata(given.metadata),
    ...(version !== undefined && { version: word(version) }),
    ...(Number.isSafeInteger(knownFormat) && { knownFormat: knownFormat! }),
    ...(offer && { offer: validOffer(withFormatCheck(offer, given, registry), host, identity) }),
    ...(balancer && { balancer: validBalancer(balancer, registry) }),
    ...(ingress && { ingress: validIngress(ingress, registry) }),
    ...(given.ingressAddress && { ingressAddress: validIngressAddress(given.ingressAddress) }),
    ...(given.checks && { checks: validChecks(given.checks, (text) => line(text, reportLimits.name)) }),
    ...(given.rebootWaitsFor && { rebootWaitsFor: line(given.rebootWaitsFor, reportLimits.name) }),
    ...(fullDisks && {
      fullDisks: fullDisks.slice(0, reportLimits.disks).map(({ path, percent }) => ({
        path: line(path, reportLimits.name),
        percent: Math.min(percent, 100),
      })),
    }),
  };
}

/** Entries are kept whole or not at all, because a shortened value could match a constraint that the real one does not. */
function validMetadata(metadata: MachineDescription["metadata"]): MachineDescription["metadata"] {
  const kept: [string, string][] = [];
  let length = 0;
  for (const [key, value] of Object.entries(metadata)) {
    if (kept.length === reportLimits.metadataEntries) break;
    if (length + key.length + value.length > reportLimits.metadata) continue;
    length += key.length + value.length;
    kept.push([key, value]);
  }
  return Object.fromEntries(kept);
}

/** A host that was away during an upgrade keeps its replicas. It gets no new ones, because it would ignore settings that it does not know. */
function withFormatCheck(offer: HostOffer, machine: MachineDescription, { format }: Registry): HostOffer {
  if (formatKnownTo(machine) >= Math.max(format, lowestFormat)) return offer;
  const reason = `runs ${machine.version}, which is too old for this cluster; upgrade it`;
  return { ...offer, missing: [{ feature: "format", reason }, ...(offer.missing ?? [])] };
}

/** `identity` is for placement constraints, and replaces what the host claims. */
function validOffer(
  { cpuMillis, memoryBytes, features, missing }: HostOffer,
  host: HostIdentity | null,
  identity: readonly string[],
): HostOffer {
  return {
    cpuMillis: Math.min(cpuMillis, reportLimits.cpuMillis),
    memoryBytes: Math.min(memoryBytes, reportLimits.memoryBytes),
    features: features
      .filter((feature) => !/^(host|role|machine)=/.test(feature))
      .filter((feature) => feature !== "overlay" || host?.subnets.length !== 0)
      .slice(0, reportLimits.features)
      .concat(identity)
      .map(word),
    ...(missing && {
      missing: missing
        .slice(0, reportLimits.missingFeatures)
        .map(({ feature, reason }) => ({ feature: word(feature), reason: line(reason, reportLimits.name) })),
    }),
  };
}

function validBalancer(
  { revision, busyPorts, firewall, firewallProblem, problem }: BalancerReport,
  registry: Registry,
): BalancerReport {
  const ports = busyPorts.filter((port) => /^\d{1,5}\/(tcp|udp)$/.test(port));
  return {
    revision: Math.min(revision, registry.revision),
    busyPorts: [...new Set(ports)].slice(0, reportLimits.busyPorts),
    ...(firewall && firewallKinds.includes(firewall) && { firewall }),
    ...(firewallProblem && { firewallProblem: line(firewallProblem, reportLimits.problem) }),
    ...(problem && { problem: line(problem, reportLimits.problem) }),
  };
}

function validIngress(
  {
    revision,
    requests,
    connections,
    problem,
    rejectedRoutes,
    traffic,
    history,
    routeChecks,
    probes,
  }: IngressReport,
  registry: Registry,
): IngressReport {
  const addresses = (list: readonly string[]): string[] =>
    list.slice(0, reportLimits.busyAddresses).map(word);
  return {
    revision: Math.min(revision, registry.revision),
    requests: addresses(requests),
    connections: addresses(connections),
    ...(rejectedRoutes && {
      rejectedRoutes: rejectedRoutes
        .slice(0, reportLimits.trafficEntries)
        .map((id) => line(id, reportLimits.url)),
    }),
    ...(traffic && { traffic: validTraffic(traffic) }),
    ...(history && { history: validRouteHistory(history, (text) => line(text, reportLimits.url)) }),
    ...(probes && { probes: validProbes(probes) }),
    ...(routeChecks && {
      routeChecks: routeChecks.slice(0, reportLimits.trafficEntries).map((each) => ({
        service: line(each.service, reportLimits.url),
        version: each.version,
        isReached: each.isReached === true,
        ...(each.problem && { problem: line(each.problem, reportLimits.problem) }),
      })),
    }),
    ...(problem && { problem: line(problem, reportLimits.problem) }),
  };
}

function validProbes(probes: readonly ProbeResult[]): ProbeResult[] {
  return probes
    .filter(({ step }) => watchSteps.includes(step))
    .slice(0, reportLimits.trafficEntries)
    .map(({ rollout, step, route, unit, status }) => ({
      rollout: word(rollout),
      step,
      route: line(route, reportLimits.url),
      unit: line(unit, reportLimits.name),
      status: Math.min(status, 999),
    }));
}

function validIngressAddress({ address, state, isHeld, problem, conflict }: AddressReport): AddressReport {
  return {
    address: word(address),
    state: addressHealths.includes(state) ? state : "unfit",
    isHeld: isHeld === true,
    ...(problem && { problem: line(problem, reportLimits.problem) }),
    ...(conflict && { conflict: word(conflict) }),
  };
}

function validTraffic({ replicas, routes }: TrafficReport): TrafficReport {
  const counts = ({ requests, failures }: RequestCounts): RequestCounts => ({
    requests: Math.min(requests, reportLimits.requests),
    failures: Math.min(failures, requests, reportLimits.requests),
  });
  return {
    replicas: replicas.slice(0, reportLimits.trafficEntries).map((each) => ({
      unit: line(each.unit, reportLimits.name),
      ...counts(each),
      unavailable: Math.min(each.unavailable, counts(each).failures),
      repeats: Math.min(each.repeats, counts(each).failures),
    })),
    routes: routes.slice(0, reportLimits.trafficEntries).map((each) => ({
      id: line(each.id, reportLimits.url),
      ...counts(each),
      repeats: Math.min(each.repeats, counts(each).failures),
      failingMs: Math.min(each.failingMs, reportLimits.failingMs),
      ...(each.isActive === true && { isActive: true }),
    })),
  };
}

function validUnit(unit: UnitReport, host: HostIdentity | null): UnitReport {
  const { name, launched, restarts, exitStatus, health, problem, imageVolumes, pulledBytes } = unit;
  const [address, address6] = [validAddress(unit.address, host), validAddress(unit.address6, host)];
  return {
    name,
    hash: word(unit.hash),
    launched,
    load: word(unit.load),
    active: word(unit.active),
    sub: word(unit.sub),
    ...(typeof restarts === "number" && { restarts: Math.min(restarts, reportLimits.restarts) }),
    ...(typeof exitStatus === "number" && { exitStatus: Math.min(exitStatus, reportLimits.exitStatus) }),
    ...(health && replicaHealths.includes(health) && { health }),
    ...(problem && { problem: line(problem, reportLimits.problem) }),
    ...(Number.isInteger(unit.checkStatus) && { checkStatus: Math.min(unit.checkStatus!, 999) }),
    ...(typeof unit.primary === "boolean" && { primary: unit.primary }),
    ...(unit.primaryFailure && { primaryFailure: line(unit.primaryFailure, reportLimits.primaryFailure) }),
    ...(unit.openPorts && { openPorts: line(unit.openPorts, reportLimits.ports) }),
    ...(unit.refusedPorts && { refusedPorts: line(unit.refusedPorts, reportLimits.ports) }),
    ...(unit.listensOn && { listensOn: line(unit.listensOn, reportLimits.listeners) }),
    ...(typeof unit.listens === "boolean" && { listens: unit.listens }),
    ...(unit.cannotStart === true && { cannotStart: true }),
    ...(address && { address }),
    ...(address6 && { address6 }),
    ...(pulledBytes && { pulledBytes: Math.min(pulledBytes, reportLimits.pulledBytes) }),
    ...(imageVolumes && { imageVolumes: line(imageVolumes, reportLimits.imageVolumes) }),
  };
}

function validAddress(text: string | undefined, host: HostIdentity | null): string | undefined {
  if (!text || !/^[\da-f.:]{2,45}$/.test(text)) return undefined;
  if (!ipaddr.IPv4.isValidFourPartDecimal(text) && !ipaddr.IPv6.isValid(text)) return undefined;
  const address = ipaddr.parse(text);
  const contains = (subnet: string): boolean => {
    const [base, length] = ipaddr.parseCIDR(subnet);
    return base.kind() === address.kind() && address.match(base, length);
  };
  return !host || host.subnets.some(contains) ? address.toString() : undefined;
}

function word(text: string): string {
  return line(text, reportLimits.word);
}

/** One printable line. A truncated text is copied, because V8's slices keep the whole original in memory. */
function line(text: string, lengthMax: number): string {
  const escaped = printable(text.slice(0, lengthMax + 1));
  return escaped.length > lengthMax ? Buffer.from(escaped.slice(0, lengthMax)).toString() : escaped;
}
