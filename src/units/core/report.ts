/**
 * What a machine tells the engine: who it is, up to which revision of the registry it has acted, and which units it holds.
 * Sent by POST every `reportPeriodMs` and at once on change; the answer says whether the fence may be moved on. A report says
 * only what changed since one that an engine has taken (units/core/report-delta); a new engine asks for everything.
 */

import { isObject } from "../../base/json.ts";
import type { HostChecks } from "./host-checks.ts";
import type { HostOffer } from "./replica.ts";
import type { RouteHistory } from "./route-history.ts";
import type { SystemdState } from "./state.ts";

export interface MachineDescription {
  readonly id: string;
  readonly name: string;
  readonly primaryIp: string;
  readonly metadata: Readonly<Record<string, string>>;
  /** It is leaving: it gets nothing new, and the engine takes its units away. */
  readonly draining: boolean;
  /** The agent's version. */
  readonly version?: string;
  /** The highest format that it knows (base/format.ts). */
  readonly knownFormat?: number;
  /** Hexadecimal ID of the agent's Raft member; empty on a worker. */
  readonly memberId?: string;
  /** Where other agents reach this one. */
  readonly clientUrl?: string;
  readonly offer?: HostOffer;
  /** Absent on a host that routes no traffic to services. */
  readonly balancer?: BalancerReport;
  /** Absent until the cluster has a route. */
  readonly ingress?: IngressReport;
  /** Absent unless the cluster has an ingress address or an address command. */
  readonly ingressAddress?: AddressReport | undefined;
  /** The file systems that are at least `reportedDiskPercent` full. Absent until the agent has looked. */
  readonly fullDisks?: readonly { readonly path: string; readonly percent: number }[];
  /** Absent until the cluster has a service. */
  readonly checks?: HostChecks;
  /** Only while it is this host's turn in a reboot: why it cannot reboot yet. */
  readonly rebootWaitsFor?: string | undefined;
}

export const reportedDiskPercent = 85;

/** `failed`: its proxy or balancer has a problem. `unfit`: it cannot hold the address at all. */
export const addressHealths = ["ready", "starting", "failed", "unfit"] as const;

export interface AddressReport {
  /** The address that the report is about. Empty if only a command is set. */
  readonly address: string;
  readonly state: (typeof addressHealths)[number];
  readonly isHeld: boolean;
  readonly problem?: string;
  /** The MAC address of another machine that uses the address. */
  readonly conflict?: string;
}

export interface IngressReport {
  /** The host's proxy, if it has one, uses the endpoints of this registry revision, or later ones. */
  readonly revision: number;
  /** The addresses of replicas that have left the endpoints, and to which the proxy still has open requests. */
  readonly requests: readonly string[];
  /** The same for connections that do not pass the proxy. */
  readonly connections: readonly string[];
  /** Why the proxy serves nothing, or something outdated. */
  readonly problem?: string;
  /** The IDs of the routes that respond with 503, because the proxy cannot load them. */
  readonly rejectedRoutes?: readonly string[];
  /** Absent without recent requests. */
  readonly traffic?: TrafficReport;
  readonly history?: RouteHistory;
  /** From a host that should run a proxy, for each rollout with new or changed routes. */
  readonly routeChecks?: readonly RouteCheck[];
  /** Absent unless the host runs a proxy through which it can request routes. */
  readonly probes?: readonly ProbeResult[];
}

export const watchSteps = ["before", "during", "after"] as const;
export type WatchStep = (typeof watchSteps)[number];

/** The latest response of one replica to a request of a route that a deploy watches. */
export interface ProbeResult {
  readonly rollout: string;
  readonly step: WatchStep;
  readonly route: string;
  /** Empty if the route has no replica. */
  readonly unit: string;
  readonly status: number;
}

export interface RouteCheck {
  readonly service: string;
  readonly version: number;
  /** The proxy has loaded the routes, and can connect to a replica of each. */
  readonly isReached: boolean;
  readonly problem?: string;
}

export interface RequestCounts {
  /** Includes the failures. */
  readonly requests: number;
  readonly failures: number;
}

export interface ReplicaCounts extends RequestCounts {
  /** The failures without a response, or with the status 502, 503 or 504. */
  readonly unavailable: number;
  /** See RouteTraffic.repeats. */
  readonly repeats: number;
}

export const replicaTrafficWindowMs = 60_000;

/** The hosts keep the history, so that a new leader knows it from their first reports. */
export interface TrafficReport {
  /**
   * Of the last seconds, or with little traffic of up to `replicaTrafficWindowMs`. A failure is a status of 5xx, a hang or a failed connection,
   * also if another replica then responded.
   */
  readonly replicas: readonly (ReplicaCounts & { readonly unit: string })[];
  readonly routes: readonly RouteTraffic[];
}

/** The latest requests of a route. A failure is a status of 5xx that the client received, or a hang. */
export interface RouteTraffic extends RequestCounts {
  readonly id: string;
  /** The failures with the same client as the failure before, on one of its last three failed paths. */
  readonly repeats: number;
  /** For how long these requests have kept failing. */
  readonly failingMs: number;
  /** The route has had a request in the last seconds, or one is waiting for its response. */
  readonly isActive?: true;
}

export const firewallKinds = ["ufw", "firewalld", "iptables", "nftables"] as const;
export type FirewallKind = (typeof firewallKinds)[number];

export interface BalancerReport {
  /** The host's balancer and DNS server use the endpoints of this registry revision, or later ones. */
  readonly revision: number;
  /** Published ports, such as `80/tcp`, that the host leaves alone because another program listens on them. */
  readonly busyPorts: readonly string[];
  /** Absent if no input rule of the host drops packets. */
  readonly firewall?: FirewallKind;
  /** Why the kernel cannot apply that firewall to published ports. Those without an address are then closed to other machines. */
  readonly firewallProblem?: string;
  /** Why the host cannot balance, in one line. */
  readonly problem?: string;
}

/** The metadata with which an operator drains a machine: `true`. */
export const drainingKey = "argosy.draining";

/** A unit that the machine holds, from before it is loaded until after it is unloaded. */
export interface UnitReport extends SystemdState {
  readonly name: string;
  readonly hash: string;
  /** Whether the machine started it and has not stopped it since. */
  readonly launched: boolean;
}

export interface MachineReport {
  readonly machine: MachineDescription;
  /** Tells two hosts with one machine id apart: random, made once per boot and data directory. */
  readonly incarnation: string;
  /** The incarnation of its boot before this one. */
  readonly formerly?: string;
  /** An engine refused it as a duplicate, and none has accepted it since: a new engine must not take it for the first. */
  readonly challenged: boolean;
  /** The machine has acted, or is acting, on everything up to this revision; `units` shows it. */
  readonly revision: number;
  /** The silence after which this machine's own fence has fired for certain. */
  readonly ttlMs: number;
  /** The time between its reports, if that is shorter than `reportPeriodMs`. It is then suspect sooner. */
  readonly periodMs?: number;
  /** The machine was confirmed a moment ago, so the leader can save the round of Raft messages that a confirmation costs. */
  readonly skipConfirmation?: boolean;
  /** In a delta: `machine.offer`, which is most of a report, is left out because it is unchanged. */
  readonly sameOffer?: true;
  /** The tag of a worker's last check-in. While it is current, reports take the place of check-ins. */
  readonly checkIn?: string;
  /** Tells the agents' processes on one machine apart: wall milliseconds of the start. Only for equality. 0: each report says everything. */
  readonly session: number;
  /** Rises with every report of the session. */
  readonly sequence: number;
  /** `units` and `gone` are the differences to the report of that sequence; 0: `units` is all there is. */
  readonly since: number;
  readonly units: readonly UnitReport[];
  /** Names of units that the machine holds no more. */
  readonly gone: readonly string[];
  /** The last report of a machine that holds nothing and leaves: it is gone at once. */
  readonly left?: boolean;
  /** Set by validation, never by the machine: the subnets that the units' addresses were checked against. */
  readonly subnets?: string;
}

/** Why a report was not confirmed. */
export type ReportRefusal =
  /** This agent is not the engine, or not any more. */
  | "not-leader"
  /** The machine has to act on the registry up to `revision` first: it may hold units that were given away. */
  | "behind"
  /** It builds on reports that this engine has not seen, or a later one was taken: everything has to be said again. */
  | "resync"
  /** Another host with the same machine id reports, and is not gone. */
  | "duplicate-id"
  /** The report was taken, and asked for no confirmation. */
  | "skipped"
  /** The engine already tracks as many machines as it can. */
  | "too-many-machines";

/** What both sides log when that happens. */
export const duplicateIdAdvice =
  "two hosts have the same machine ID; on one of them, remove /etc/machine-id, run " +
  "systemd-machine-id-setup and restart the agent (after a reboot, this clears by itself within seconds); " +
  "for several agents on one host, pass --units off to all but one";

/** A new engine waits only its own TTL for a machine that it has not heard of, whose fence may fire later. */
export const otherTtlAdvice =
  "machine uses a different --agent-ttl than this host; set the same value on all hosts, " +
  "or a unit with Lost=stop can run twice after a leader change";

/** Longest TTL that an engine believes: a day, in milliseconds. */
export const ttlMsMax = 86_400_000;

/**
 * Agents of different builds report to each other while a cluster is upgraded, one host after the other. So fields are only added, and have
 * a meaning when they are absent; and what an older engine would misunderstand needs a new format (base/format.ts).
 */
export type ReportAnswer =
  /** `revision`: of the leader's newest change to the registry. */
  (
    | { readonly confirmed: true; readonly revision?: number }
    | { readonly confirmed: false; readonly reason: ReportRefusal; readonly revision: number }
  ) & {
    /** The engine has taken the report, and the next one may build on it. */
    readonly deltas?: true;
    /** The size of the cluster, for the timings of pace.ts. */
    readonly machines?: number;
    /** The report's `checkIn` is still current. */
    readonly checkedIn?: true;
  };

/** Time between reports that nothing else causes. A thousand machines with the default TTL send some 330 a second. */
export function reportPeriodMs(ttlMs: number): number {
  return Math.min(3000, ttlMs / 10);
}

/** A host with replicas reports this often (times `stretchFor`), so that its replicas leave the balancers within seconds of its failure. */
export const replicaReportPeriodMs = 1000;

/** The same after one that got no answer. */
export function reportRetryMs(ttlMs: number): number {
  return Math.min(1000, ttlMs / 10);
}

/** How long after the sending of a confirmed report the fence fires at the latest. */
export function fenceMs(ttlMs: number): number {
  return (ttlMs * 2) / 3;
}

/** The fence is moved when that gains at least this much; answers slower than this are ignored. */
export function fenceStepMs(ttlMs: number): number {
  return ttlMs / 6;
}

/** Checks only the shape of a report; undefined if it is malformed. units/core/report-validation checks the contents. */
export function readReport(json: unknown): MachineReport | undefined {
  if (!isObject(json) || !isObject(json.machine)) return undefined;
  const { machine, incarnation, revision, ttlMs, units } = json;
  const { challenged = false, session = 0, sequence = 0, since = 0, gone = [] } = json;
  const { draining = false, version = "", memberId = "", clientUrl = "" } = machine;
  if (!isTexts([version, memberId, clientUrl]) || !isTexts(gone)) return undefined;
  if (![session, sequence, since, json.periodMs ?? 0].every(isCount)) return undefined;
  if (typeof challenged !== "boolean") return undefined;
  if (typeof incarnation !== "string" || incarnation === "" || !isCount(revision)) return undefined;
  if (typeof ttlMs !== "number" || !(ttlMs > 0 && ttlMs <= ttlMsMax)) return undefined;
  if (!hasTexts(machine, ["id", "name", "primaryIp"]) || !/^[ -~]{1,128}$/.test(machine.id as string))
    return undefined;
  if (typeof draining !== "boolean" || !areOptionalTexts(machine.rebootWaitsFor)) return undefined;
  if (!isObject(machine.metadata) || !isTexts(Object.values(machine.metadata))) return undefined;
  if (!isListOf(units, isUnitReport)) return undefined;
  if (machine.balancer !== undefined && !isBalancerReport(machine.balancer)) return undefined;
  if (machine.ingress !== undefined && !isIngressReport(machine.ingress)) return undefined;
  if (machine.ingressAddress !== undefined && !isAddressReport(machine.ingressAddress)) return undefined;
  if (machine.fullDisks !== undefined && !isCountList(machine.fullDisks, "path", ["percent"]))
    return undefined;
  if (machine.offer !== undefined && !isOffer(machine.offer)) return undefined;
  const whole = { ...json, machine: { ...machine, draining }, challenged, session, sequence, since, gone };
  return whole as unknown as MachineReport;
}

function isUnitReport(unit: Record<string, unknown>): boolean {
  return (
    typeof unit.launched === "boolean" &&
    hasTexts(unit, ["name", "hash", "load", "active", "sub"]) &&
    [unit.restarts ?? 0, unit.exitStatus ?? 0, unit.pulledBytes ?? 0].every(isCount) &&
    areOptionalTexts(unit.openPorts, unit.refusedPorts, unit.listensOn, unit.imageVolumes) &&
    areOptionalTexts(unit.health, unit.problem, unit.primaryFailure, unit.address, unit.address6)
  );
}

function isBalancerReport(report: unknown): boolean {
  return (
    isObject(report) &&
    isCount(report.revision) &&
    isTexts(report.busyPorts) &&
    areOptionalTexts(report.problem, report.firewall, report.firewallProblem)
  );
}

function isIngressReport(report: unknown): boolean {
  return (
    isObject(report) &&
    isCount(report.revision) &&
    isTexts(report.requests) &&
    isTexts(report.connections) &&
    isTexts(report.rejectedRoutes ?? []) &&
    areOptionalTexts(report.problem) &&
    isListOf(
      report.routeChecks ?? [],
      (each) => isCount(each.version) && isTexts([each.service, each.problem ?? ""]),
    ) &&
    isListOf(
      report.probes ?? [],
      (each) => isCount(each.status) && hasTexts(each, ["rollout", "step", "route", "unit"]),
    ) &&
    (report.traffic === undefined || isTrafficReport(report.traffic))
  );
}

function isAddressReport(report: unknown): boolean {
  return (
    isObject(report) &&
    hasTexts({ problem: "", conflict: "", ...report }, ["address", "state", "problem", "conflict"])
  );
}

function isTrafficReport(report: unknown): boolean {
  return (
    isObject(report) &&
    isCountList(report.replicas, "unit", ["requests", "failures", "unavailable", "repeats"]) &&
    isCountList(report.routes, "id", ["requests", "failures", "repeats", "failingMs"])
  );
}

function isOffer(offer: unknown): boolean {
  if (!isObject(offer)) return false;
  const { cpuMillis, memoryBytes, features, missing = [] } = offer;
  return (
    [cpuMillis, memoryBytes].every(isCount) &&
    isTexts(features) &&
    isListOf(missing, (each) => hasTexts(each, ["feature", "reason"]))
  );
}

/** A list of objects that each have the text `key` and these counts. */
function isCountList(list: unknown, key: string, counts: readonly string[]): boolean {
  return isListOf(list, (each) => hasTexts(each, [key]) && counts.every((name) => isCount(each[name])));
}

function isListOf(list: unknown, isValid: (item: Record<string, unknown>) => boolean): boolean {
  return Array.isArray(list) && list.every((each) => isObject(each) && isValid(each));
}

function isTexts(list: unknown): boolean {
  return Array.isArray(list) && list.every((each) => typeof each === "string");
}

function areOptionalTexts(...values: unknown[]): boolean {
  return isTexts(values.map((value) => value ?? ""));
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function hasTexts(record: Record<string, unknown>, names: readonly string[]): boolean {
  return names.every((name) => typeof record[name] === "string");
}
