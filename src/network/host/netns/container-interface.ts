/** The container's end of its pair: addresses, routes and the settings that they need (flannel.md 6.3 C). */
import { type AddressText, familyOf } from "../../core/address.ts";
import type { BridgeNetwork, ContainerRoute } from "../../core/cni/bridge-network.ts";
import type { ResultAddress } from "../../core/cni/result.ts";
import type { ContainerLink } from "./container-link.ts";
import type { Links } from "./links.ts";
import { setNetSysctl } from "./sysctl.ts";

export interface GivenAddress extends ResultAddress {
  readonly gateway: AddressText;
}

/** Runs in the container's namespace. */
export function configureInterface(
  links: Links,
  name: string,
  addresses: readonly GivenAddress[],
  routes: readonly ContainerRoute[],
): ContainerLink {
  const link = links.find(name)!;
  const lo = links.find("lo");
  if (lo && !lo.up) links.setUp(lo);
  // Neighbours may remember who had the address before: the kernel tells them whenever the link gets its MAC (container-network.ts).
  setNetSysctl(`ipv4/conf/${name}/arp_notify`, "1");
  const families = { ipv4: [] as string[], ipv6: [] as string[] };
  for (const { address } of addresses) families[familyOf(address)].push(address);
  for (const address of families.ipv4) links.addAddress(link.index, address);
  if (families.ipv6.length > 0) {
    for (const device of ["lo", name]) setNetSysctl(`ipv6/conf/${device}/disable_ipv6`, "0");
    setNetSysctl(`ipv6/conf/${name}/keep_addr_on_down`, "1");
    setNetSysctl(`ipv6/conf/${name}/accept_dad`, "0");
    setNetSysctl(`ipv6/conf/${name}/ndisc_notify`, "1");
  }
  links.setUp(link);
  for (const address of families.ipv6) links.addAddress(link.index, address);
  for (const { destination, gateway } of routes) links.addRouteVia(link.index, destination, gateway);
  return link;
}

/** Each route with the gateway that it takes; those of a family that the container lacks are left out. */
export function routesOf(network: BridgeNetwork, addresses: readonly GivenAddress[]): ContainerRoute[] {
  const given = network.routes.flatMap(({ destination, gateway }) => {
    const own = addresses.find(({ address }) => familyOf(address) === familyOf(destination));
    return own ? [{ destination, gateway: gateway ?? own.gateway }] : [];
  });
  return [...given, ...defaultRoutes(network, addresses)];
}

/** Those that the configuration does not have itself. */
export function defaultRoutes(network: BridgeNetwork, addresses: readonly GivenAddress[]): ContainerRoute[] {
  if (!network.isDefaultGateway) return [];
  const routes = addresses.map(({ gateway }) => ({
    destination: familyOf(gateway) === "ipv4" ? "0.0.0.0/0" : "::/0",
    gateway,
  }));
  return routes.filter(
    (route) => !network.routes.some(({ destination }) => destination === route.destination),
  );
}
