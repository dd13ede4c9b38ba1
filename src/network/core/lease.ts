/**
 * A subnet lease as it stands in the store (flannel.md 2): one key per host under `<prefix>/subnets/`, whose name is the
 * subnet and whose value says how to reach its owner. Formats are flannel's to the byte; readers accept every shape that
 * any flannel version has written.
 */
import type { LeaseId } from "../../base/ids.ts";
import { isObject } from "../../base/json.ts";
import { formatIpv4, Ipv4, type Prefix, parseIpv4 } from "./ipv4.ts";
import { formatIpv6, type Prefix6, parseIpv6 } from "./ipv6.ts";
import { fieldOf, parseJson } from "./json.ts";

/** What the owner tells its peers. `backendData` is the backend's own JSON, passed through as it came. */
export interface LeaseAttributes {
  readonly publicIp: Ipv4;
  /** Canonical text; null when absent. */
  readonly publicIpv6: string | null;
  /** Empty for udp and alloc, which leave it out. */
  readonly backendType: string;
  readonly backendData: unknown;
  /** The same for the IPv6 side of a dual-stack network; undefined when absent. */
  readonly backendV6Data?: unknown;
}

/** What one host leases: an IPv4 subnet and, in a dual-stack network, an IPv6 one. One key holds both. */
export interface Subnets {
  readonly subnet: Prefix;
  readonly subnet6: Prefix6 | null;
}

/** One lease as read from the store. */
export interface SubnetLease extends Subnets {
  /** Last part of the key, for example `10.5.34.0-24`. */
  readonly name: string;
  readonly attributes: LeaseAttributes;
  /** The store's revision of the key, for compare-and-put. */
  readonly modRevision: number;
  /** The store lease that ends it; 0n is a reservation, which never ends (flannel.md 3.3). */
  readonly storeLease: LeaseId;
}

/** The key's last part: `10.5.34.0-24`, or `10.5.34.0-24&fc00:5:0:2f::-64` for a dual-stack lease. */
export function formatLeaseName({ subnet, subnet6 }: Subnets): string {
  const name = `${formatIpv4(subnet.address)}-${subnet.length}`;
  return subnet6 === null ? name : `${name}&${formatIpv6(subnet6.address)}-${subnet6.length}`;
}

/**
 * The subnets of a key's last part. Null for anything else: such a key is skipped with a warning, never fatal. As in
 * flannel, a length is accepted by its width of bits (up to 31, and 127).
 */
export function parseLeaseName(name: string): Subnets | null {
  const match = /(\d+\.\d+\.\d+\.\d+)-(\d+)(?:&([a-f\d:]+)-(\d+))?$/.exec(name);
  if (!match) return null;
  const address = parseIpv4(match[1]!);
  const length = Number(match[2]);
  if (address === null || length > 31) return null;
  const subnet = { address, length };
  if (match[3] === undefined) return { subnet, subnet6: null };
  const address6 = parseIpv6(match[3]);
  const length6 = Number(match[4]);
  return address6 === null || length6 > 127
    ? null
    : { subnet, subnet6: { address: address6, length: length6 } };
}

/** The value, compact, with flannel's field order; empty backend fields are left out. */
export function formatLeaseValue(attributes: LeaseAttributes): string {
  return JSON.stringify({
    PublicIP: formatIpv4(attributes.publicIp),
    PublicIPv6: attributes.publicIpv6,
    ...(attributes.backendType === "" ? {} : { BackendType: attributes.backendType }),
    ...(attributes.backendData === undefined ? {} : { BackendData: attributes.backendData }),
    ...(attributes.backendV6Data === undefined ? {} : { BackendV6Data: attributes.backendV6Data }),
  });
}

/** The value without its WireGuard key; null if it has none. */
export function keylessValue(attributes: LeaseAttributes): string | null {
  const { backendType, backendData, backendV6Data } = attributes;
  if (backendType !== "wireguard" || (backendData ?? backendV6Data) === undefined) return null;
  return formatLeaseValue({ ...attributes, backendData: undefined, backendV6Data: undefined });
}

/** Reads a value of any flannel version; null if it is not JSON or has no usable PublicIP. */
export function parseLeaseValue(text: string): LeaseAttributes | null {
  const parsed = parseJson(text);
  if (!parsed.ok || !isObject(parsed.value)) return null;
  const publicIp = fieldOf(parsed.value, "PublicIP");
  const address = typeof publicIp === "string" ? parseIpv4(publicIp) : null;
  if (address === null) return null;
  const publicIpv6 = fieldOf(parsed.value, "PublicIPv6");
  const address6 = typeof publicIpv6 === "string" ? parseIpv6(publicIpv6) : null;
  const backendType = fieldOf(parsed.value, "BackendType");
  return {
    publicIp: Ipv4(address),
    publicIpv6: address6 === null ? null : formatIpv6(address6),
    backendType: typeof backendType === "string" ? backendType : "",
    backendData: fieldOf(parsed.value, "BackendData"),
    backendV6Data: fieldOf(parsed.value, "BackendV6Data"),
  };
}

/** Whether two owners tell their peers the same; the order of JSON fields in the backend's data counts, text being text. */
export function sameAttributes(left: LeaseAttributes, right: LeaseAttributes): boolean {
  return formatLeaseValue(left) === formatLeaseValue(right);
}
