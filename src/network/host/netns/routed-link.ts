/** A container that is not on the bridge. The host routes, and so can filter, even its packets to and from its neighbours. */
import { addressText, baseOf, hostPrefix, prefixParts } from "../../core/address.ts";
import type { ContainerRoute } from "../../core/cni/bridge-network.ts";
import { networkText } from "../../core/cni/delegate.ts";
import { isolatedGroup } from "../../core/firewall/service-table.ts";
import type { GivenAddress } from "./container-interface.ts";
import type { ContainerLink } from "./container-link.ts";
import type { Links } from "./links.ts";
import { setNetSysctl } from "./sysctl.ts";

export function connectRouted(host: Links, link: ContainerLink, addresses: readonly GivenAddress[]): void {
  // Only marked packets have a route back to the container (../isolation-routing.ts), so it cannot send while the filter is missing.
  setNetSysctl(`ipv4/conf/${link.name}/rp_filter`, "1");
  setNetSysctl(`ipv4/conf/${link.name}/src_valid_mark`, "1");
  setNetSysctl(`ipv6/conf/${link.name}/accept_dad`, "0");
  host.setUp(link, { group: isolatedGroup });
  for (const { address, gateway } of addresses) {
    host.addAddress(link.index, hostPrefix(gateway));
    host.addRouteVia(link.index, hostPrefix(baseOf(address)), null);
  }
}

/** The container keeps its subnet mask, which programs read, so the two halves of the subnet override its route. */
export function neighbourRoutes(addresses: readonly GivenAddress[]): ContainerRoute[] {
  return addresses.flatMap(({ address, gateway }) => {
    const { address: lower, length } = prefixParts(networkText(address))!;
    const upper = lower.with(length >> 3, lower[length >> 3]! | (0x80 >> (length % 8)));
    return [
      { destination: hostPrefix(gateway), gateway: null },
      ...[lower, upper].map((half) => ({ destination: `${addressText(half)}/${length + 1}`, gateway })),
    ];
  });
}
