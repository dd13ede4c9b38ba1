/** Which leases are peers, one family at a time: the rules that all backends share. */
import {
  type AddressText,
  doOverlap,
  type Family,
  isAligned,
  isWithin,
  type PrefixText,
} from "../address.ts";
import { formatIpv4, formatPrefix } from "../ipv4.ts";
import { formatPrefix6 } from "../ipv6.ts";
import type { SubnetLease } from "../lease.ts";
import type { BackendSelf } from "./backend.ts";

/** Another host as one family sees it. `data` is its BackendData or BackendV6Data. */
export interface Peer {
  readonly subnet: PrefixText;
  readonly publicIp: AddressText;
  readonly data: unknown;
}

/**
 * Not ourselves, the same backend, inside the network. A lease from outside the network is somebody's mistake, and a route for
 * it could take any traffic of this host. `backendType` null: of any backend, as flannel's udp has it (flannel.md 2).
 */
export function peersOf(
  self: Pick<BackendSelf, "subnets" | "networks">,
  leases: readonly SubnetLease[],
  family: Family,
  backendType: string | null,
): Peer[] {
  const [own, network] = [self.subnets[family], self.networks[family]];
  if (own === null || network === null) return [];
  const peers: Peer[] = [];
  for (const lease of leases) {
    if (backendType !== null && lease.attributes.backendType !== backendType) continue;
    const peer = sideOf(lease, family);
    if (peer && isAligned(peer.subnet) && isWithin(peer.subnet, network) && !doOverlap(peer.subnet, own))
      peers.push(peer);
  }
  return peers;
}

function sideOf(lease: SubnetLease, family: Family): Peer | null {
  const { publicIp, publicIpv6, backendData, backendV6Data } = lease.attributes;
  if (family === "ipv4")
    return { subnet: formatPrefix(lease.subnet), publicIp: formatIpv4(publicIp), data: backendData };
  if (lease.subnet6 === null || publicIpv6 === null) return null;
  return { subnet: formatPrefix6(lease.subnet6), publicIp: publicIpv6, data: backendV6Data };
}
