/**
 * Telling our own lease from that of others. To flannel the owner is the PublicIP and nothing else (flannel.md 3.2), so two
 * hosts behind one address take the lease from each other without noticing. We notice: who writes says by its store lease
 * that it is not us, and most backends' data differ from host to host.
 */

import { isObject } from "../../base/json.ts";
import { isCompatible } from "./allocate.ts";
import type { NetworkConfig } from "./config.ts";
import { formatIpv4, formatPrefix, samePrefix } from "./ipv4.ts";
import { fieldOf } from "./json.ts";
import { type LeaseAttributes, type SubnetLease, type Subnets, sameAttributes } from "./lease.ts";

/** What this host is known by. */
export interface Identity {
  readonly config: NetworkConfig;
  readonly attributes: LeaseAttributes;
  /** What we told peers until now, if our address or the configuration has just changed. */
  readonly former: LeaseAttributes | null;
  /** The subnets that we held last. */
  readonly previous: Subnets | null;
}

/**
 * The leases with our public address: those that the configuration allows before others, and what was written longest ago
 * before the rest, since two hosts may have made one each at the same time. Else the latest that tells what we were known by: a
 * host whose address changed keeps its subnet, and its containers their network; and two leases with one MAC would send packets to the
 * old address for a day. If it is that of a living copy of this host, that says so. Who has held a lease under its present address looks
 * for none of before: two copies would take it in turns for ever.
 */
export function ownLeases(
  leases: readonly SubnetLease[],
  identity: Identity & { readonly held: Subnets | null },
): SubnetLease[] {
  const { config, attributes } = identity;
  const rank = (lease: SubnetLease): number => (isCompatible(config, lease) ? 0 : 1);
  const ours = leases
    .filter((lease) => lease.attributes.publicIp === attributes.publicIp)
    .sort((left, right) => rank(left) - rank(right) || left.modRevision - right.modRevision);
  if (ours.length > 0 || identity.held) return ours;
  const former = leases.filter((lease) => isFormer(lease, identity));
  return former.sort((left, right) => right.modRevision - left.modRevision).slice(0, 1);
}

function isFormer(lease: SubnetLease, { attributes, former, previous }: Identity): boolean {
  if (isClones(lease, attributes)) return true;
  const isPrevious = previous !== null && samePrefix(previous.subnet, lease.subnet);
  return isPrevious && former !== null && sameAttributes(lease.attributes, former);
}

/** Whether a lease tells what only this host has: it is our own, or that of a copy of this host. */
export function isClones(lease: SubnetLease, attributes: LeaseAttributes): boolean {
  const mark = markOf(attributes);
  return mark !== null && markOf(lease.attributes) === mark;
}

/** What of a backend's data no two hosts have in common; null if it has nothing of the kind (host-gw, udp). */
export function markOf({ backendData }: LeaseAttributes): string | null {
  if (!isObject(backendData)) return null;
  const mark = fieldOf(backendData, "VtepMAC") ?? fieldOf(backendData, "PublicKey");
  return typeof mark === "string" ? mark : null;
}

/**
 * Whether a value with our PublicIP under our key is another host's. `granted`: this process granted its store lease. One
 * without a store lease is an operator's, who reserves the subnet, unless it tells another host's data.
 */
export function isRivals(lease: SubnetLease, attributes: LeaseAttributes, granted: boolean): boolean {
  if (granted) return false;
  if (lease.storeLease !== 0n) return true;
  const mark = markOf(lease.attributes);
  return mark !== null && mark !== markOf(attributes);
}

/** The alarm of two hosts with one public address. `won`: the lease is ours for now. */
export function duplicateAlarm({ attributes, subnet }: SubnetLease, won: boolean): string {
  const mark = markOf(attributes);
  const other = `another host or a local flanneld uses the same public IP ${formatIpv4(attributes.publicIp)}${mark ? ` (identity ${mark})` : ""}`;
  const place = formatPrefix(subnet);
  return won
    ? `${other} and is competing for this host's lease on ${place}; set a unique --public-ip on each host`
    : `${other} and holds the lease on ${place}, so this host has no subnet; set a unique --public-ip on each host, or restart this agent if the other host is gone`;
}

/** The alarm of a host that was copied, whose copy wanted its lease. */
export function cloneAlarm({ attributes, subnet }: SubnetLease): string {
  return `${copied(attributes)} and is competing for this host's lease on ${formatPrefix(subnet)}; ${copyAdvice}`;
}

/** What is wrong where another host tells what only this one should have, as from one image; null if none does. */
export function copyProblem(leases: readonly SubnetLease[], attributes: LeaseAttributes): string | null {
  const mark = markOf(attributes);
  if (mark === null) return null;
  const copy = leases.find(
    (lease) => markOf(lease.attributes) === mark && lease.attributes.publicIp !== attributes.publicIp,
  );
  return copy ? `${copied(copy.attributes)} and receives traffic meant for this host; ${copyAdvice}` : null;
}

const copyAdvice =
  "on the clone, remove /etc/machine-id and any copied keys, run systemd-machine-id-setup, and restart the agent";

function copied(attributes: LeaseAttributes): string {
  return `host ${formatIpv4(attributes.publicIp)} is a clone of this host (both have identity ${markOf(attributes)})`;
}
