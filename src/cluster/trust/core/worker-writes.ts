/** The only transaction on the overlay's keys that a worker may make: taking, renewing or replacing its own subnet lease. */
import { equalBytes, prefixEnd, utf8 } from "../../../base/bytes.ts";
import { isObject } from "../../../base/json.ts";
import { isWithin } from "../../../network/core/address.ts";
import { isCompatible } from "../../../network/core/allocate.ts";
import { peerMac } from "../../../network/core/backends/vxlan.ts";
import type { NetworkConfig } from "../../../network/core/config.ts";
import { formatIpv4, overlaps } from "../../../network/core/ipv4.ts";
import { addressCount6, type Ipv6, parseIpv6 } from "../../../network/core/ipv6.ts";
import { fieldOf } from "../../../network/core/json.ts";
import {
  formatLeaseName,
  parseLeaseName,
  parseLeaseValue,
  type Subnets,
} from "../../../network/core/lease.ts";
import type { SubnetRange } from "../../../network/core/subnet-range.ts";
import type { KvClient } from "../../../store/state/kv.ts";
import { networkPrefix } from "./records.ts";

type Txn = Parameters<KvClient["txn"]>[0];
type Keys = { readonly key?: Uint8Array | undefined; readonly range_end?: Uint8Array | undefined };

export const subnetsPrefix: string = `${networkPrefix}/subnets/`;
const leaseBytesMax = 4096;
const operationsMax = 4;

export interface LeaseFacts {
  /** The address that the worker joined with. */
  readonly address: string;
  readonly config: NetworkConfig | null;
  /** Values by the last part of the key. */
  readonly leases: ReadonlyMap<string, string>;
}

export function isLeaseOf(address: string, value: string): boolean {
  const attributes = parseLeaseValue(value);
  return attributes !== null && formatIpv4(attributes.publicIp) === address;
}

/** Null if the transaction is allowed. */
export function leaseTxnProblem(
  { compare = [], success = [], failure = [] }: Txn,
  facts: LeaseFacts,
): string | null {
  if (failure.length > 0 || Math.max(compare.length, success.length) > operationsMax)
    return "unexpected operations";
  if (!compare.every(isWithinLeases)) return "it compares other keys";
  const after = new Map(facts.leases);
  for (const { request_put: put, request_delete_range: remove, request_range: range } of success) {
    const keys: Keys | undefined = range ?? put ?? remove;
    if (keys === undefined || !isWithinLeases(keys)) return "it accesses other keys";
    if (range) continue;
    const name = utf8.decode(keys.key!).slice(subnetsPrefix.length);
    const existing = after.get(name);
    if (keys.range_end?.length || (existing !== undefined && !isLeaseOf(facts.address, existing)))
      return "it changes another host's lease";
    after.delete(name);
    if (!put) continue;
    const value = utf8.decode(put.value ?? new Uint8Array());
    const problem =
      newLeaseProblem(name, value, { ...facts, leases: after }) ??
      ipv6Problem(value, facts) ??
      copyProblem(value, facts);
    if (problem !== null) return problem;
    after.set(name, value);
  }
  return null;
}

function newLeaseProblem(
  name: string,
  value: string,
  { address, config, leases }: LeaseFacts,
): string | null {
  const wanted = parseLeaseName(name);
  if (wanted === null || formatLeaseName(wanted) !== name || !config || !isCompatible(config, wanted))
    return "the subnet does not fit the network configuration";
  if (value.length > leaseBytesMax || !isLeaseOf(address, value))
    return `the lease's PublicIP is not ${address}`;
  for (const [otherName, otherValue] of leases) {
    const other = parseLeaseName(otherName);
    if (other === null) continue;
    if (!isLeaseOf(address, otherValue)) {
      if (collide(wanted, other)) return "the subnet overlaps another host's";
    } else if (isCompatible(config, other)) return "the host already has a lease";
  }
  return null;
}

/**
 * WireGuard identifies a peer by its key and vxlan by its MAC address, so a copy would take the owner's traffic. A value that the worker
 * already publishes may stay.
 */
function copyProblem(value: string, { address, leases }: LeaseFacts): string | null {
  const held = [...leases.values()].map((other) => ({ other, identifiers: identifiersOf(other) }));
  for (const identifier of identifiersOf(value)) {
    const holders = held.filter(({ identifiers }) => identifiers.includes(identifier));
    if (holders.length > 0 && !holders.some(({ other }) => isLeaseOf(address, other)))
      return `the ${identifier} belongs to another host`;
  }
  return null;
}

/** Each is read as the backends read it, so that another spelling is no other value. */
function identifiersOf(value: string): string[] {
  const attributes = parseLeaseValue(value);
  const data = [attributes?.backendData, attributes?.backendV6Data];
  const named = (kind: string, texts: readonly unknown[]): string[] =>
    texts.filter((text) => typeof text === "string").map((text) => `${kind} ${text}`);
  return [
    ...named(
      "public key",
      data.map((each) => isObject(each) && fieldOf(each, "PublicKey")),
    ),
    ...named("MAC address", data.map(peerMac)),
    ...named("PublicIPv6", [attributes?.publicIpv6]),
  ];
}

/** Other hosts send tunnel packets to this address, or use it as a gateway. The host record has no IPv6 address to compare it with. */
function ipv6Problem(value: string, { config }: LeaseFacts): string | null {
  const address = parseLeaseValue(value)?.publicIpv6;
  if (!address || !config?.ipv6) return null;
  const isLeasable = ({ subnetMin, subnetMax, subnetLength }: SubnetRange<Ipv6>): boolean => {
    const bits = parseIpv6(address)!;
    return bits >= subnetMin && bits < subnetMax + addressCount6(subnetLength);
  };
  // The first range has the unspecified, loopback and IPv4-mapped addresses.
  const isUsable =
    !["::/80", "ff00::/8"].some((range) => isWithin(address, range)) && !isLeasable(config.ipv6);
  return isUsable ? null : `the lease's PublicIPv6 ${address} is not a unicast address outside the overlay`;
}

function collide(one: Subnets, other: Subnets): boolean {
  return (
    overlaps(one.subnet, other.subnet) ||
    (one.subnet6 !== null && one.subnet6.address === other.subnet6?.address)
  );
}

function isWithinLeases({ key = new Uint8Array(), range_end: end = new Uint8Array() }: Keys): boolean {
  const isInside = (bytes: Uint8Array): boolean => utf8.decode(bytes).startsWith(subnetsPrefix);
  return (
    isInside(key) &&
    (end.length === 0 || isInside(end) || equalBytes(end, prefixEnd(utf8.encode(subnetsPrefix))))
  );
}
