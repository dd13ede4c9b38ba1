/**
 * IPv6 addresses and prefixes as unsigned 128-bit numbers, beside ipv4.ts and with the same operations. The text written is
 * always the canonical one (RFC 5952), because it is part of keys in the store that other programs compare (flannel.md 2).
 */
import ipaddr from "ipaddr.js";
import type { Brand } from "../../base/ids.ts";
import { formatIpv4, Ipv4, parseIpv4 } from "./ipv4.ts";

/** An IPv6 address as an unsigned number below 2^128. */
export type Ipv6 = Brand<bigint, "Ipv6">;
export const Ipv6 = (value: bigint): Ipv6 => BigInt.asUintN(128, value) as Ipv6;

/** An address with a prefix length (0 to 128). In a *network* prefix the host bits are zero; `networkOf6` makes it so. */
export interface Prefix6 {
  readonly address: Ipv6;
  readonly length: number;
}

/** Reads any form of RFC 4291 2.2, in any case: `::` once, and dotted decimal in the last 32 bits. No zone, no port. */
export function parseIpv6(text: string): Ipv6 | null {
  const hex = withoutDots(text);
  // ipaddr.js also accepts a zone.
  if (hex === null || hex.includes("%") || !ipaddr.IPv6.isValid(hex)) return null;
  return Ipv6(ipaddr.IPv6.parse(hex).parts.reduce((value, group) => (value << 16n) | BigInt(group), 0n));
}

/**
 * Rewrites a dotted IPv4 suffix as two groups; null if it is invalid. ipaddr.js would accept octal and hexadecimal there, and read
 * `::a.b.c.d` as `::ffff:a.b.c.d`.
 */
function withoutDots(text: string): string | null {
  if (!text.includes(".")) return text;
  const at = text.lastIndexOf(":") + 1;
  const last = parseIpv4(text.slice(at));
  if (at === 0 || last === null) return null;
  return `${text.slice(0, at)}${(last >>> 16).toString(16)}:${(last & 0xffff).toString(16)}`;
}

/**
 * RFC 5952: lower case, no leading zeros, the first of the longest runs of at least two zero groups as `::`. An address that
 * maps an IPv4 one is written `::ffff:a.b.c.d`.
 */
export function formatIpv6(address: Ipv6): string {
  if (address >> 32n === 0xffffn) return `::ffff:${formatIpv4(Ipv4(Number(address & 0xffffffffn)))}`;
  const groups = Array.from({ length: 8 }, (_, at) => Number((address >> BigInt(112 - 16 * at)) & 0xffffn));
  return new ipaddr.IPv6(groups).toRFC5952String();
}

/** Reads `address/n`, keeping host bits. */
export function parsePrefix6(text: string): Prefix6 | null {
  const match = /^([^/]+)\/(0|[1-9]\d{0,2})$/.exec(text);
  const address = match && parseIpv6(match[1]!);
  const length = Number(match?.[2]);
  return address === null || length > 128 ? null : { address, length };
}

export function formatPrefix6(prefix: Prefix6): string {
  return `${formatIpv6(prefix.address)}/${prefix.length}`;
}

/** How many addresses a prefix of this length holds. */
export function addressCount6(length: number): bigint {
  return 1n << BigInt(128 - length);
}

/** The prefix with its host bits masked off. */
export function networkOf6({ address, length }: Prefix6): Prefix6 {
  const hostBits = BigInt(128 - length);
  return { address: Ipv6((address >> hostBits) << hostBits), length };
}

/** The highest address of the prefix. */
export function lastAddress6(prefix: Prefix6): Ipv6 {
  return Ipv6(networkOf6(prefix).address + addressCount6(prefix.length) - 1n);
}

export function contains6(prefix: Prefix6, address: Ipv6): boolean {
  return networkOf6({ address, length: prefix.length }).address === networkOf6(prefix).address;
}

/** Whether the two share an address: the longer one lies inside the shorter one, or they are the same. */
export function overlaps6(left: Prefix6, right: Prefix6): boolean {
  return left.length <= right.length ? contains6(left, right.address) : contains6(right, left.address);
}
