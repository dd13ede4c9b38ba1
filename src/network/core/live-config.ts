/**
 * Which changes of the configuration a running host follows. All but one kind: containers have addresses of its subnets, so
 * these have to stay; what would take them away waits for a restart. A change of the backend, of its options or of the
 * network's size costs the overlay some milliseconds, in which all hosts change over.
 */
import { isAllowed } from "./allocate.ts";
import type { NetworkConfig } from "./config.ts";
import { formatIpv4, formatPrefix, overlaps } from "./ipv4.ts";
import { formatPrefix6 } from "./ipv6.ts";
import type { Subnets } from "./lease.ts";

/** Why a host with these subnets cannot follow until it restarts, or null if it can. */
export function needsRestart(next: NetworkConfig, { subnet, subnet6 }: Subnets): string | null {
  const stay = (held: string, range: string): string =>
    `this host still uses ${held} for its containers, but the configuration now specifies ${range}; restart the agent, then the containers`;
  if (!isAllowed(next, subnet)) {
    const { network, subnetLength, subnetMin, subnetMax } = next;
    const range = `a /${subnetLength} of ${formatPrefix(network)}`;
    const isInside = overlaps(network, subnet) && subnet.length === subnetLength;
    const limits = isInside ? ` from ${formatIpv4(subnetMin)} to ${formatIpv4(subnetMax)}` : "";
    return stay(formatPrefix(subnet), range + limits);
  }
  const { ipv6 } = next;
  if (!subnet6 || (ipv6 && isAllowed(ipv6, subnet6))) return null;
  return stay(
    formatPrefix6(subnet6),
    ipv6 ? `a /${ipv6.subnetLength} of ${formatPrefix6(ipv6.network)}` : "no IPv6",
  );
}
