/**
 * IPv6 addresses and prefixes as unsigned 128-bit numbers, beside ipv4.ts and with the same operations. The text written is
 * always the canonical one (RFC 5952), because it is part of keys in the store that other programs compare (flannel.md 2).
 */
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

const groupCount = 8;

/** Reads any form of RFC 4291 2.2, in any case: `::` once, and dotted decimal in the last 32 bits. No zone, no port. */
export function parseIpv6(text: string): Ipv6 | null {
  const halves = withoutDots(text)?.split("::");
  if (!halves || halves.length > 2) return null;
  const [head = [], tail = []] = halves.map((half) => (half === "" ? [] : half.split(":")));
  const missing = groupCount - head.length - tail.length;
  if (halves.length === 1 ? missing !== 0 : missing < 1) return null;
  const groups = [...head, ...Array<string>(missing).fill("0"), ...tail];
  if (!groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group))) return null;
  return Ipv6(groups.reduce((value, group) => (value << 16n) | BigInt(`0x${group}`), 0n));
}

/** The same address with its last 32 bits as two groups if they were dotted; null if they are no IPv4 address. */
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
  const groups = Array.from({ length: groupCount }, (_, at) =>
    Number((address >> BigInt(112 - 16 * at)) & 0xffffn),
  );
  const { start, length } = longestZeros(groups);
  const hex = groups.map((group) => group.toString(16));
  if (length < 2) return hex.join(":");
  return `${hex.slice(0, start).join(":")}::${hex.slice(start + length).join(":")}`;
}

function longestZeros(groups: readonly number[]): { start: number; length: number } {
  let longest = { start: 0, length: 0 };
  let start = 0;
  groups.forEach((group, at) => {
    if (group !== 0) start = at + 1;
    else if (at + 1 - start > longest.length) longest = { start, length: at + 1 - start };
  });
  return longest;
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

export function samePrefix6(left: Prefix6, right: Prefix6): boolean {
  return left.address === right.address && left.length === right.length;
}
