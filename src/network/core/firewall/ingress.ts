/**
 * The rules that keep machines outside a secured cluster from connecting to overlay addresses. Every host applies them to the whole
 * network, not only to its own subnet: a host that forwarded such a packet would masquerade it, and the next host would take it for
 * cluster traffic.
 *
 * They run before destination NAT, where requests to published ports still carry the host's own address and do not match.
 */
import { utf8 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";
import {
  type AddressText,
  baseOf,
  doOverlap,
  type Family,
  families,
  hostPrefix,
  isWithin,
  type PrefixText,
} from "../address.ts";
import type { BackendSelf } from "../backends/backend.ts";
import { peersOf } from "../backends/peers.ts";
import { backendOf } from "../backends/table.ts";
import type { NetworkConfig } from "../config.ts";
import { formatIpv4 } from "../ipv4.ts";
import type { SubnetLease } from "../lease.ts";
import { discoveryRules, overlayRanges, partsWithin } from "./plaintext.ts";
import { familyOf, type Rule, rule, within } from "./rules.ts";

/** One address family of a network. */
export interface Ingress {
  readonly network: PrefixText;
  readonly subnet: PrefixText;
  readonly external: string;
  /** The external link's prefixes that overlap the network. */
  readonly link: readonly PrefixText[];
  readonly tunnels: readonly string[];
  /** Subnets and addresses of the other hosts, if their packets can arrive without a tunnel. */
  readonly peers: readonly PrefixText[];
  /** Where those packets arrive; null if the backend leaves the routes to other software. */
  readonly peerInput: string | null;
  readonly allowFrom: readonly PrefixText[];
  /** Sources that are forged if they arrive on the external interface. Empty if peers can send without a tunnel. */
  readonly tunneled: readonly PrefixText[];
  /** Absent with other backends. */
  readonly vxlan?: VxlanPort;
}

/** The kernel unpacks VXLAN from any sender, on all of the host's addresses. */
export interface VxlanPort {
  readonly port: number;
  /** The addresses that may send to it. */
  readonly senders: readonly AddressText[];
}

const defaultVxlanPort = 8472;

/** True if the rules change when another host's lease does. */
export function dependsOnLeases(config: NetworkConfig, self: BackendSelf): boolean {
  return config.backend.type === "vxlan" || hasUntunneledPeers(config, self);
}

function hasUntunneledPeers({ backend }: NetworkConfig, self: BackendSelf): boolean {
  const { devices, external } = backendOf(backend).desired(backend, self, []);
  return devices.length === 0 || external !== null;
}

export function ingressOf(
  config: NetworkConfig,
  self: BackendSelf,
  leases: readonly SubnetLease[],
  hosts: readonly AddressText[],
): Ingress[] {
  const { devices, external } = backendOf(config.backend).desired(config.backend, self, []);
  const isDirect = hasUntunneledPeers(config, self);
  return families.flatMap((family): Ingress[] => {
    const [network, subnet] = [self.networks[family], self.subnets[family]];
    if (network === null || subnet === null) return [];
    const peers = peersOf(self, isDirect ? leases : [], family, null);
    const link = self.external.neighbourhood.filter((prefix) => doOverlap(prefix, network));
    return [
      {
        network,
        subnet,
        external: self.external.name,
        link,
        tunnels: devices.map(({ name }) => name),
        peers: peers.flatMap((peer) => [peer.subnet, hostPrefix(peer.publicIp)]),
        peerInput: external,
        allowFrom: (config.allowFrom ?? []).filter((range) => familyOf(range) === familyOf(network)),
        // If the link overlaps the network, routed hosts and SSH clients are probably in it too.
        tunneled: isDirect || link.length > 0 ? [] : overlayRanges(config, family, self.external, hosts),
        ...(config.backend.type === "vxlan" && {
          vxlan: {
            port: config.backend.port ?? defaultVxlanPort,
            senders: sendersOf(config, leases, family),
          },
        }),
      },
    ];
  });
}

/** The hosts that hold a lease. A single address in AllowFrom stands for a host that sends from another address than its public IP. */
function sendersOf(
  { allowFrom = [] }: NetworkConfig,
  leases: readonly SubnetLease[],
  family: Family,
): AddressText[] {
  const leased = leases.flatMap(({ attributes }) =>
    family === "ipv4" ? formatIpv4(attributes.publicIp) : (attributes.publicIpv6 ?? []),
  );
  const allowed = allowFrom
    .filter(
      (range) => range === hostPrefix(baseOf(range)) && (familyOf(range) === "ip") === (family === "ipv4"),
    )
    .map(baseOf);
  return [...leased, ...allowed];
}

/** The rules for all networks of this host, whose containers may reach each other. */
export function ingressRules(all: readonly Ingress[]): Rule[] {
  const devices = new Set(["lo", ...all.flatMap(({ tunnels }) => tunnels)]);
  return [
    rule("established connections", { established: true }, "return"),
    ...vxlanRules(all),
    ...[...devices].map((input) => rule(`in on ${input}`, { input }, "return")),
    ...all.flatMap((ingress) => fromContainers(ingress, all)),
    ...all.flatMap(fromOutside),
    ...all.flatMap(forgedSources),
  ];
}

/**
 * They follow the rule for established connections, because masquerading can choose the tunnel's port for a container's connection.
 * Networks can share a port, so all senders are accepted before anything is dropped. What a container sends to another host's port
 * leaves with this host's address; apps/traffic/isolation drops that.
 */
function vxlanRules(all: readonly Ingress[]): Rule[] {
  const fromHosts: Rule[] = [];
  const fromOthers: Rule[] = [];
  for (const { network, vxlan } of all) {
    if (!vxlan) continue;
    const toPort = { family: familyOf(network), udpPort: vxlan.port };
    const name = `VXLAN of ${network} on port ${vxlan.port}`;
    const senders = [...new Set(vxlan.senders)].sort();
    const digest = (crc32c(0, utf8.encode(senders.join())) >>> 0).toString(16);
    if (senders.length > 0)
      fromHosts.push(rule(`${name} from hosts ${digest}`, { ...toPort, senders, toLocal: true }, "return"));
    fromOthers.push(rule(`${name} from others`, { ...toPort, toLocal: true }, "drop"));
  }
  return [...fromHosts, ...fromOthers];
}

/** The host's firewall trusts overlay sources on every interface. These rules come last, so they see only destinations outside the overlay. */
function forgedSources({ network, external, tunneled, allowFrom }: Ingress): Rule[] {
  const allowed = tunneled.length === 0 ? [] : allowFrom.filter((range) => isWithin(range, network));
  return [
    ...allowed.map((range) => rule(`AllowFrom ${range}`, { source: within(range) }, "return")),
    ...tunneled.map((range) => dropSource(range, external)),
  ];
}

function dropSource(range: PrefixText, input: string): Rule {
  return rule(`spoofed ${range} on ${input}`, { source: within(range), input }, "drop");
}

/** The route to the source identifies the containers' bridge, except while there is no bridge and that route is the default one. */
function fromContainers({ subnet, external, tunneled }: Ingress, all: readonly Ingress[]): Rule[] {
  const source = within(subnet);
  const spoofed = all
    .filter(({ network }) => familyOf(network) === familyOf(subnet))
    .map(({ network }) =>
      rule(
        `spoofed ${subnet} on ${external} to ${network}`,
        { source, destination: within(network), input: external },
        "drop",
      ),
    );
  return [
    ...spoofed,
    ...partsWithin(subnet, tunneled).map((part) => dropSource(part, external)),
    rule(`containers in ${subnet}`, { source, reversePath: true }, "return"),
    ...discoveryRules(subnet),
  ];
}

function fromOutside({ network, subnet, link, peers, peerInput, allowFrom }: Ingress): Rule[] {
  const [own, whole] = [within(subnet), within(network)];
  const [input, on] = peerInput === null ? [{}, ""] : [{ input: peerInput }, ` on ${peerInput}`];
  return [
    ...allowFrom.map((range) =>
      rule(`AllowFrom ${range} to ${network}`, { source: within(range), destination: whole }, "return"),
    ),
    // Peers send straight to the host that has the destination, so their addresses are spoofed in any other packet.
    ...peers.map((peer) =>
      rule(`peer ${peer}${on} to ${subnet}`, { source: within(peer), destination: own, ...input }, "return"),
    ),
    rule(`from outside the cluster to ${subnet}`, { destination: own }, "drop"),
    // The hosts' own addresses may be in a part of the network that is not leased.
    ...link.map((prefix) => rule(`to the link ${prefix}`, { destination: within(prefix) }, "return")),
    rule(`to this host in ${network}`, { destination: whole, toLocal: true }, "return"),
    rule(`from outside the cluster to ${network}`, { destination: whole }, "drop"),
  ];
}

/** For `agent net explain`: what the rules mean for an address outside the overlay. Null for a host of the cluster. */
export function ingressNote(
  address: AddressText,
  { backend, allowFrom = [] }: NetworkConfig,
  leases: readonly SubnetLease[],
): string | null {
  const isHost = ({ attributes }: SubnetLease): boolean =>
    formatIpv4(attributes.publicIp) === address || attributes.publicIpv6 === address;
  if (leases.some(isHost)) return null;
  if (backend.type === "wireguard")
    return "it can connect only to published ports, because the overlay is encrypted";
  return allowFrom.some((range) => isWithin(address, range))
    ? "AllowFrom lets it connect to overlay addresses"
    : "it can connect only to published ports, unless you add it to AllowFrom in the network configuration";
}
