/**
 * The rules that keep an encrypted network's packets inside its tunnel. They name the tunnel's device instead of referring to its index, so
 * they also hold while the device or its route is missing.
 *
 * Inbound rules run before destination NAT. Requests to a published port and replies to masqueraded connections still carry the host's own
 * address there, so they do not match.
 */
import {
  type AddressText,
  boundsOf,
  doOverlap,
  type Family,
  formatAddress,
  hostPrefix,
  isWithin,
  type PrefixText,
  widths,
} from "../address.ts";
import { wireguardDeviceName } from "../backends/wireguard.ts";
import type { NetworkConfig } from "../config.ts";
import { formatPrefix } from "../ipv4.ts";
import { formatPrefix6 } from "../ipv6.ts";
import type { ExternalInterface } from "../kernel-port.ts";
import { familyOf, type PlaintextRules, type Rule, rule, within } from "./rules.ts";

/** One address family of an encrypted network. */
export interface Tunnel {
  readonly device: string;
  /** The addresses that may travel between hosts only through `device`. */
  readonly ranges: readonly PrefixText[];
  /** Null if this host has no subnet. */
  readonly subnet: PrefixText | null;
  readonly external: string;
}

/** Empty unless the network is encrypted. `subnets` are this host's, of either family. The external link and `hosts` are never dropped. */
export function tunnelsOf(
  config: NetworkConfig,
  external: Pick<ExternalInterface, "name" | "neighbourhood" | "addresses">,
  subnets: readonly PrefixText[],
  hosts: Iterable<AddressText> = [],
): Tunnel[] {
  const { backend, ipv6 } = config;
  if (backend.type !== "wireguard") return [];
  const known = [...hosts];
  const tunnel = (family: Family, network: PrefixText): Tunnel => ({
    device: wireguardDeviceName(backend, family),
    ranges: overlayRanges(config, family, external, known),
    subnet: subnets.find((subnet) => isWithin(subnet, network)) ?? null,
    external: external.name,
  });
  return [
    tunnel("ipv4", formatPrefix(config.network)),
    ...(ipv6 ? [tunnel("ipv6", formatPrefix6(ipv6.network))] : []),
  ];
}

/** The addresses of a network that belong to the overlay alone: not those of the external link or of `hosts`. */
export function overlayRanges(
  config: NetworkConfig,
  family: Family,
  external: Pick<ExternalInterface, "neighbourhood" | "addresses">,
  hosts: readonly AddressText[],
): PrefixText[] {
  const pool = family === "ipv4" ? config : config.ipv6!;
  const network = family === "ipv4" ? formatPrefix(config.network) : formatPrefix6(config.ipv6!.network);
  const addresses = [...Object.values(external.addresses), ...hosts].filter((address) => address !== null);
  const exempt = [...external.neighbourhood, ...addresses.map(hostPrefix)];
  const subnetSize = 1n << BigInt(widths[family] - pool.subnetLength);
  const [start, networkEnd] = boundsOf(network);
  const first = BigInt(pool.subnetMin);
  const end = BigInt(pool.subnetMax) + subnetSize;
  // SubnetMin and SubnetMax may leave part of the network to the hosts themselves, whose traffic must pass.
  const isShared =
    first > start + subnetSize ||
    end < networkEnd ||
    external.neighbourhood.some((lan) => doOverlap(lan, network));
  return exempt.reduce(
    (ranges, hole) => ranges.flatMap((range) => without(family, range, hole)),
    isShared ? prefixesBetween(family, first, end) : [network],
  );
}

function without(family: Family, range: PrefixText, hole: PrefixText): PrefixText[] {
  if (!doOverlap(range, hole)) return [range];
  const [[first, end], [holeFirst, holeEnd]] = [boundsOf(range), boundsOf(hole)];
  return [...prefixesBetween(family, first, holeFirst), ...prefixesBetween(family, holeEnd, end)];
}

/** The fewest prefixes that cover the addresses from `first` up to, but not including, `end`. */
function prefixesBetween(family: Family, first: bigint, end: bigint): PrefixText[] {
  const prefixes: PrefixText[] = [];
  for (let at = first; at < end; ) {
    let [size, length]: [bigint, number] = [1n, widths[family]];
    while (at % (2n * size) === 0n && at + 2n * size <= end) [size, length] = [2n * size, length - 1];
    prefixes.push(`${formatAddress(family, at)}/${length}`);
    at += size;
  }
  return prefixes;
}

export function plaintextRules(tunnels: readonly Tunnel[]): PlaintextRules {
  const devices = [...new Set(["lo", ...tunnels.map(({ device }) => device)])];
  const ranges = tunnels.flatMap((tunnel) => tunnel.ranges);
  return {
    inbound: [
      ...devices.map((input) => rule(`in on ${input}`, { input }, "return")),
      ...tunnels.flatMap(fromContainers),
      ...ranges.flatMap((range) => [
        rule(`unencrypted from ${range}`, { source: within(range) }, "drop"),
        rule(`unencrypted to ${range}`, { destination: within(range) }, "drop"),
      ]),
    ],
    outbound: [
      ...devices.map((output) => rule(`out on ${output}`, { output }, "return")),
      ...tunnels.flatMap(toContainers),
      ...ranges.map((range) => rule(`unencrypted to ${range}`, { destination: within(range) }, "drop")),
    ],
  };
}

/** Keeps the drop rules where the kernel has no reverse path match. Other local interfaces can then use the containers' addresses. */
export function withoutReversePath({ inbound, outbound }: PlaintextRules): PlaintextRules {
  return { inbound: withoutRouteLookups(inbound), outbound };
}

/** For a kernel without nftables' fib expression. */
export function withoutRouteLookups(rules: readonly Rule[]): Rule[] {
  const relax = ({ reversePath, ...rest }: Rule): Rule =>
    reversePath ? { ...rest, comment: `${rest.comment}, any interface` } : rest;
  return rules.filter(({ toLocal }) => !toLocal).map(relax);
}

/** The containers' bridge can have any name, so the route to the source identifies it, unless that is the default route. */
function fromContainers({ subnet, ranges, external }: Tunnel): Rule[] {
  if (subnet === null) return [];
  return [
    ...partsWithin(subnet, ranges).map((part) =>
      rule(`unencrypted from ${part} on ${external}`, { source: within(part), input: external }, "drop"),
    ),
    rule(`containers in ${subnet}`, { source: within(subnet), reversePath: true }, "return"),
    ...discoveryRules(subnet),
  ];
}

/** Empty for an IPv4 subnet. */
export function discoveryRules(subnet: PrefixText): Rule[] {
  const discovery = { source: within("fe80::/10"), destination: within(subnet), icmpv6: true } as const;
  return familyOf(subnet) === "ip" ? [] : [rule(`neighbour discovery in ${subnet}`, discovery, "return")];
}

/** Without a bridge and a tunnel, the host's own subnet would follow the default route too. */
function toContainers({ subnet, ranges, external }: Tunnel): Rule[] {
  if (subnet === null) return [];
  return [
    ...partsWithin(subnet, ranges).map((part) =>
      rule(`unencrypted to ${part} on ${external}`, { destination: within(part), output: external }, "drop"),
    ),
    rule(`containers in ${subnet}`, { destination: within(subnet) }, "return"),
  ];
}

export function partsWithin(subnet: PrefixText, ranges: readonly PrefixText[]): PrefixText[] {
  return ranges.some((range) => isWithin(subnet, range))
    ? [subnet]
    : ranges.filter((range) => isWithin(range, subnet));
}
