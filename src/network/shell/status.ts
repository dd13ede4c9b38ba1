/** Peers and leases as the status shows them: text, in the order of the store's keys. */
import type { LeaseReport } from "../api/network.ts";
import type { Family } from "../core/address.ts";
import type { BackendSelf } from "../core/backends/backend.ts";
import { type Peer, peersOf } from "../core/backends/peers.ts";
import type { BackendConfig } from "../core/backends/table.ts";
import { peerMac } from "../core/backends/vxlan.ts";
import type { NetworkConfig } from "../core/config.ts";
import { formatIpv4, formatPrefix } from "../core/ipv4.ts";
import { formatPrefix6 } from "../core/ipv6.ts";
import type { SubnetLease, Subnets } from "../core/lease.ts";
import { networksOf, subnetsOf } from "../core/this-host.ts";
import type { PeerStatus } from "./module.ts";

/**
 * Remembers what a lease comes to: with a thousand peers it takes 10 ms to find out for all, and the status is asked for often. A lease that
 * changes is another object.
 */
export class PeerStatuses {
  #config: NetworkConfig | null = null;
  #subnets: Subnets | null = null;
  #known = new WeakMap<SubnetLease, PeerStatus | null>();

  list(config: NetworkConfig, subnets: Subnets, leases: readonly SubnetLease[]): PeerStatus[] {
    if (config !== this.#config || subnets !== this.#subnets) this.#known = new WeakMap();
    this.#config = config;
    this.#subnets = subnets;
    const self = { subnets: subnetsOf(subnets), networks: networksOf(config) };
    return leases.flatMap((lease) => {
      let peer = this.#known.get(lease);
      if (peer === undefined) {
        peer = peerStatus(config.backend, self, lease);
        this.#known.set(lease, peer);
      }
      return peer ?? [];
    });
  }
}

/** Null for who is no peer of ours. */
function peerStatus(
  { type }: BackendConfig,
  self: Pick<BackendSelf, "subnets" | "networks">,
  lease: SubnetLease,
): PeerStatus | null {
  const sideOf = (family: Family): Peer | undefined =>
    peersOf(self, [lease], family, type === "udp" ? null : type)[0];
  const side = sideOf("ipv4");
  const mac = peerMac(side?.data);
  if (!side || (type === "vxlan" && mac === null)) return null;
  const side6 = sideOf("ipv6");
  const ipv6 = side6 ? { subnet: side6.subnet, publicIp: side6.publicIp } : null;
  return { subnet: side.subnet, publicIp: side.publicIp, ipv6, mac };
}

/** `own` is the name of the lease that this host holds in that network. */
export function leaseStatuses(
  network: string,
  leases: readonly SubnetLease[],
  own: string | undefined,
): LeaseReport[] {
  return leases.map(({ name, subnet, subnet6, attributes, storeLease }) => ({
    network,
    subnet: formatPrefix(subnet),
    subnet6: subnet6 && formatPrefix6(subnet6),
    publicIp: formatIpv4(attributes.publicIp),
    backend: attributes.backendType || "udp",
    self: name === own,
    reservation: storeLease === 0n,
  }));
}
