/** Reads what is ours in the kernel, in parts, so that a thousand peers hold up nobody. */
import type { Steps } from "../../base/steps.ts";
import { isWithin } from "../core/address.ts";
import {
  type ActualState,
  type KernelEntries,
  noEntries,
  type Route,
  type Territory,
} from "../core/kernel-state.ts";
import { decodeDevice } from "./netlink/device.ts";
import type { Link } from "./netlink/link.ts";
import { isOwnKind, type LinkRoute, protocolOwn, tableMain } from "./netlink/route.ts";
import type { Rtnetlink } from "./netlink/rtnetlink.ts";
import { addressTable, forwardingTable, neighbourTable, routeTables } from "./netlink/tables.ts";

/** What there is on our devices, and of ours on the external interface. `netlink` must not be used for anything else until the end. */
export function* readKernel(netlink: Rtnetlink, territory: Territory): Steps<ActualState> {
  const links = territory.devices.map((name) => netlink.link(name)).filter((link) => link !== null);
  const parts: KernelEntries[] = [];
  for (const link of links) parts.push(yield* readDevice(netlink, link));
  const outside = yield* readExternal(netlink, territory);
  const all = <List extends keyof KernelEntries>(list: List): KernelEntries[List][number][] =>
    parts.flatMap((part): readonly KernelEntries[List][number][] => part[list]);
  return {
    devices: links.map(decodeDevice),
    addresses: all("addresses"),
    neighbours: all("neighbours"),
    forwarding: all("forwarding"),
    // Of these, and of hooks, netlink knows nothing.
    tunnelPeers: [],
    wireguardPeers: [],
    hooks: [],
    routes: [...all("routes"), ...outside.ours],
    othersRoutes: outside.others,
  };
}

function* readDevice(netlink: Rtnetlink, { index, name: device }: Link): Steps<KernelEntries> {
  const addresses = yield* netlink.listSteps(addressTable(index));
  const neighbours = yield* netlink.listSteps(neighbourTable(index));
  const forwarding = yield* netlink.listSteps(forwardingTable(index));
  const routes = yield* netlink.listSteps(...routeTables(index));
  return {
    ...noEntries,
    addresses: addresses.map(({ prefix }) => ({ device, prefix })),
    neighbours: neighbours.flatMap(({ permanent, address, mac }) =>
      permanent && address !== null && mac !== null ? [{ device, address, mac }] : [],
    ),
    forwarding: forwarding.flatMap(({ permanent, address, mac }) =>
      permanent && address !== null && mac !== null ? [{ device, mac, destination: address }] : [],
    ),
    routes: routes.filter((route) => isOwnKind(route)).map((route) => routeOn(device, route)),
  };
}

function* readExternal(
  netlink: Rtnetlink,
  { external, networks }: Territory,
): Steps<{ ours: Route[]; others: Route[] }> {
  const link = external === null ? null : netlink.link(external);
  const found = { ours: [] as Route[], others: [] as Route[] };
  if (!link) return found;
  for (const route of yield* netlink.listSteps(...routeTables(link.index))) {
    // Another network of this process may have routes there, too.
    if (!isInTheWay(route, networks)) continue;
    (isOwnKind(route, protocolOwn) ? found.ours : found.others).push(routeOn(external, route));
  }
  return found;
}

/** Whether it is somebody's route to a part of our networks. */
export function isInTheWay(
  { table, kind, destination }: LinkRoute,
  networks: Territory["networks"],
): boolean {
  return (
    table === tableMain && kind === "unicast" && networks.some((network) => isWithin(destination, network))
  );
}

export function routeOn(device: string | null, { destination, gateway, onlink, kind }: LinkRoute): Route {
  return { device, destination, gateway, onlink, kind: kind === "blackhole" ? kind : "unicast" };
}
