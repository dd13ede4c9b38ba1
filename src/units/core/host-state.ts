/** What the leader may conclude about a host. The machine table holds the evidence. See docs/internals/host-state.md. */

import type { Instant } from "../../base/ids.ts";
import { hostTimings } from "./host-timings.ts";
import type { Condition, MachineTable } from "./machine-table.ts";
import { stretchFor } from "./pace.ts";

export interface Hosts {
  readonly table: MachineTable;
  readonly now: Instant;
}

export function conditionOf(id: string, { table, now }: Hosts): Condition {
  return table.conditionOf(id, now);
}

/** Whether its last report is current. */
export function isReporting(id: string, hosts: Hosts): boolean {
  return conditionOf(id, hosts) === "live";
}

export function isGone(id: string, hosts: Hosts): boolean {
  return conditionOf(id, hosts) === "gone";
}

/** Whether it is silent and has failed a probe. */
export function isUnreachable(id: string, { table }: Pick<Hosts, "table">): boolean {
  return table.isUnreachable(id);
}

/** Whether any probe since its last report has failed. Unlike `isUnreachable`, it gives a host that keeps failing no more time. */
export function hasFailedProbe(id: string, { table }: Pick<Hosts, "table">): boolean {
  return table.isUnreachable(id) || table.hasFailedProbe(id);
}

/** Whether only its agent is silent, so that its replicas may still serve. */
export function answersProbes(id: string, { table }: Pick<Hosts, "table">): boolean {
  return table.answering.has(id);
}

/** Services of one project. */
export interface Workload {
  readonly project: string;
  readonly services: readonly string[];
}

/** A faulty host that the cluster, or else the workload, can do without. */
export function isEvicted(id: string, { table }: Pick<Hosts, "table">, workload?: Workload): boolean {
  const fault = table.storedHost(id)?.fault;
  const includes = (service: string): boolean => workload?.services.includes(service) ?? false;
  if (fault?.diskUsers?.some(includes)) return true;
  if (!fault?.isEvicted) return false;
  if (!workload) return !fault.services;
  return (fault.services?.some(includes) ?? true) && !fault.keeps.includes(workload.project);
}

/** Whether the service's replicas on it work, but not all hosts can reach them. */
export function hasBrokenLink(id: string, service: string, { table }: Pick<Hosts, "table">): boolean {
  const fault = table.storedHost(id)?.fault;
  return Boolean(fault?.peers.length) && !fault!.diskUsers?.includes(service);
}

/** Whether the host's members of a service with Primary= are cut off from the overlay and the store. */
export function isCutOff(id: string, service: string, { table }: Pick<Hosts, "table">): boolean {
  return table.storedHost(id)?.fault?.cutOff.some((each) => each.service === service) ?? false;
}

/** Whether a workload's healthy replicas on this host get traffic while others could take it. */
export function mayGetTraffic(id: string, workload: Workload, hosts: Hosts): boolean {
  const isUp = hosts.table.conditionOf(id, hosts.now) === "live" || hosts.table.presumedUp.has(id);
  return isUp && !isEvicted(id, hosts, workload);
}

/** An evicted host still gets the units that fit nowhere else. */
export function mayTakeReplicas(id: string, hosts: Hosts, workload?: Workload): boolean {
  return isReporting(id, hosts) && !isEvicted(id, hosts) && !isEvicted(id, hosts, workload);
}

/** Whether an evicted leader may hand over to this host. */
export function mayLead(id: string, { table, now }: Hosts): boolean {
  const fault = table.storedHost(id)?.fault ?? table.descriptionOf(id)?.checks?.disk;
  return table.conditionOf(id, now) === "live" && (!fault || Boolean(fault.services));
}

/** Whether any sound host is a better holder. A holder keeps the address for the projects that only it can serve. */
export function yieldsAddress(id: string, isHolder: boolean, hosts: Hosts): boolean {
  const fault = hosts.table.storedHost(id)?.fault;
  return isEvicted(id, hosts) && !(isHolder && (fault!.keepsAddress ?? fault!.keeps.length > 0));
}

/** Moving the address is cheap, so any failed probe counts. */
export function mayHoldAddress(id: string, { table, now }: Hosts): boolean {
  const hasLeft = !table.machines.has(id) && table.descriptionOf(id) !== undefined;
  const isDown = table.conditionOf(id, now) === "gone" || hasFailedProbe(id, { table });
  return !isDown && !hasLeft && !table.isRemoved(id);
}

/** A primary outlasts its agent for as long as the host's kernel answers. */
export function mayKeepPrimary(id: string, { table, now }: Hosts): boolean {
  return table.conditionOf(id, now) === "gone" ? table.answering.has(id) : !table.isUnreachable(id);
}

/** Whether its replicas that may run twice get spares. Those of a gone host are moved instead. */
export function mayBeReplaced(id: string, workload: Workload, hosts: Hosts): boolean {
  const condition = hosts.table.conditionOf(id, hosts.now);
  if (condition === "gone") return false;
  return (condition === "suspect" && hosts.table.isUnreachable(id)) || isEvicted(id, hosts, workload);
}

/** Whether the host's next report may end a rejection: it is overdue, is starting, or has not yet found a new leader. */
export function isLate(id: string, { table, now }: Hosts): boolean {
  const known = table.machines.get(id);
  const isStarting =
    known?.report.machine.offer?.features.includes("overlay") === false &&
    now - known.steadySince < hostTimings.overlayStart;
  const condition = table.conditionOf(id, now);
  const isBack = condition !== "live" && table.hasCheckedIn(id);
  return (isStarting || isBack || condition === "suspect") && !table.isRemoved(id);
}

/** The silence up to which a host may only be late with its report. */
export function lateMsMax({ table }: Hosts): number {
  return hostTimings.late * stretchFor(table.joined?.ids?.size ?? table.machines.size);
}

/** Whether the results of its checks are current. A host that loses packets is often late. */
export function hasRecentReport(id: string, hosts: Hosts): boolean {
  const known = hosts.table.machines.get(id);
  return known !== undefined && hosts.now - known.receivedAt < lateMsMax(hosts);
}

/** Whether a command should wait, because a host has only just fallen silent. `named`: see `MachineTable.silences`. */
export function awaitsReport(named: Iterable<string>, { table, now }: Hosts): boolean {
  return [...table.silences(named, now).values()].some((ms) => ms < hostTimings.late);
}

/** For how much longer a host of a large cluster may only be late, after a command has waited for it. Otherwise 0. */
export function mayBeLateForMs(id: string, hosts: Hosts): number {
  const silentMs = hosts.table.silences([id], hosts.now).get(id) ?? 0;
  return silentMs < hostTimings.late ? 0 : Math.max(0, lateMsMax(hosts) - silentMs);
}

/** For how long it has not reported, to this leader or an earlier one that found it gone. */
export function silenceMsOf(id: string, { table, now }: Hosts): number {
  return (table.silences([id], now).get(id) ?? 0) + table.earlierSilenceMs(id);
}
