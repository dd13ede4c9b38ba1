/**
 * The external interface: the one that the encapsulated packets leave by (flannel.md 5, "Interface selection"). Chosen
 * from dumps by rules that take no socket, so that every rule is a row in a test.
 */

import type { Steps } from "../../base/steps.ts";
import {
  type AddressText,
  addressBytes,
  baseOf,
  type Family,
  familyOf,
  isWithin,
  type PrefixText,
} from "../core/address.ts";
import type { ExternalChoice, ExternalVerdict } from "../core/kernel-port.ts";
import type { LinkAddress } from "./netlink/address.ts";
import type { Link } from "./netlink/link.ts";
import { isDefault, type LinkRoute, tableMain } from "./netlink/route.ts";
import type { Rtnetlink } from "./netlink/rtnetlink.ts";
import { addressTable, connectedRouteTables, defaultRouteTables, linkTable } from "./netlink/tables.ts";

/** What the choice is made from. */
export interface HostView {
  readonly links: readonly Link[];
  readonly addresses: readonly LinkAddress[];
  readonly routes: readonly LinkRoute[];
  /** Index of the link by which `reach` is reached; null if it is not, or was not asked for. */
  readonly reaching: number | null;
}

/** The interface, still without its neighbourhood. */
export function chooseExternal(view: HostView, choice: ExternalChoice): ExternalVerdict {
  const { ifaces = [], patterns = [], reach, publicIp } = choice;
  if (ifaces.length > 0 || patterns.length > 0 || reach !== undefined) return byWish(view, choice);
  const owning = publicIp === undefined ? undefined : owner(view, publicIp);
  if (owning) return verdict(view, owning, choice, publicIp);
  const link = linkAt(view, defaultRoute(view, choice)?.device ?? null);
  return link ? verdict(view, link, choice) : refuse(whyNoDefault(view));
}

function whyNoDefault({ routes }: HostView): string {
  const isShared = routes.some(
    ({ destination, table, kind, device }) =>
      destination === "0.0.0.0/0" && table === tableMain && kind === "unicast" && device === null,
  );
  const why = isShared ? "the default route has several next hops" : "no IPv4 default route found";
  return `${why}; select an interface with --iface`;
}

/**
 * The first of IPv4 is the one that packets take. But while the interface in use has one, too, it stays: a VPN or a second network card that comes up
 * with a better one would make this another host to all peers, and often one that they do not reach.
 */
function defaultRoute({ routes, addresses }: HostView, { inUse }: ExternalChoice): LinkRoute | undefined {
  const all = routes.filter((route) => isDefault(route) && familyOf(route.destination) === "ipv4");
  const used = addresses.find(({ prefix }) => baseOf(prefix) === inUse?.ipv4);
  return all.find(({ device }) => device === used?.index) ?? all[0];
}

/** The first wish that this host can meet. */
function byWish(view: HostView, choice: ExternalChoice): ExternalVerdict {
  const { ifaces = [], patterns = [], reach } = choice;
  for (const iface of ifaces) {
    const address = addressBytes(iface) === null ? undefined : iface;
    const link = address === undefined ? view.links.find(({ name }) => name === iface) : owner(view, address);
    if (link) return verdict(view, link, choice, address);
  }
  for (const pattern of patterns) {
    const address = view.addresses.map(({ prefix }) => baseOf(prefix)).find((text) => pattern.test(text));
    if (address !== undefined) return verdict(view, owner(view, address)!, choice, address);
    const link = view.links.find(({ name }) => pattern.test(name));
    if (link) return verdict(view, link, choice);
  }
  const link = linkAt(view, view.reaching);
  if (link) return verdict(view, link, choice);
  const wishes = [
    ifaces.length > 0 && `name or address ${ifaces.join(" or ")} (--iface)`,
    patterns.length > 0 && `pattern ${patterns.map(({ source }) => source).join(" or ")} (--iface-regex)`,
    reach !== undefined && `route to ${reach} (--iface-can-reach)`,
  ];
  return refuse(`no interface matches ${wishes.filter(Boolean).join(", ")}`);
}

function owner(view: HostView, address: AddressText): Link | undefined {
  const entry = view.addresses.find((candidate) => baseOf(candidate.prefix) === address);
  return linkAt(view, entry?.index ?? null);
}

function linkAt(view: HostView, index: number | null): Link | undefined {
  return view.links.find((link) => link.index === index);
}

/** `given` stands for its family, however good the others are. */
function verdict(
  view: HostView,
  link: Link,
  { inUse }: ExternalChoice,
  given?: AddressText,
): ExternalVerdict {
  const own = view.addresses.filter((entry) => entry.index === link.index);
  const best = (family: Family): AddressText | null => {
    if (given !== undefined && familyOf(given) === family) return given;
    const isInUse = ({ prefix, deprecated }: LinkAddress): boolean =>
      !deprecated && baseOf(prefix) === inUse?.[family];
    return own.some(isInUse) ? inUse![family] : bestAddress(own, family);
  };
  const addresses = { ipv4: best("ipv4"), ipv6: best("ipv6") };
  if (addresses.ipv4 === null) return refuse(`interface ${link.name} has no IPv4 address`);
  if (link.mtu === 0) return refuse(`interface ${link.name} has no MTU`);
  return {
    ok: true,
    external: { name: link.name, index: link.index, mtu: link.mtu, addresses, neighbourhood: [] },
  };
}

/** Global before link-local, permanent before dynamic, primary before secondary; deprecated ones never. */
function bestAddress(addresses: readonly LinkAddress[], family: Family): AddressText | null {
  const rank = (entry: LinkAddress): number =>
    (isWithin(entry.prefix, "169.254.0.0/16") || entry.scope !== 0 ? 4 : 0) +
    (entry.permanent ? 0 : 2) +
    (entry.secondary ? 1 : 0);
  const usable = addresses.filter(
    ({ prefix, scope, deprecated }) =>
      // Peers could not say on which of their links an IPv6 link-local address is.
      !deprecated && familyOf(prefix) === family && (family === "ipv4" || scope === 0),
  );
  const best = usable.sort((left, right) => rank(left) - rank(right))[0];
  return best ? baseOf(best.prefix) : null;
}

/** Of one link's routes: what is reached without a gateway. A default route without one, as of a modem, makes no neighbours. */
function neighbourhoodOf(routes: readonly LinkRoute[]): PrefixText[] {
  const isConnected = (route: LinkRoute): boolean =>
    route.table === tableMain && route.kind === "unicast" && route.gateway === null && !isDefault(route);
  return routes.filter(isConnected).map((route) => route.destination);
}

function refuse(problem: string): ExternalVerdict {
  return { ok: false, problem };
}

/** Reads what the choice needs, in parts. `reaching` is the link by which the address to be reached is reached. */
export function* findExternal(
  netlink: Rtnetlink,
  choice: ExternalChoice,
  reaching: number | null,
): Steps<ExternalVerdict> {
  const { ifaces = [], patterns = [], reach } = choice;
  const byRoute = ifaces.length === 0 && patterns.length === 0 && reach === undefined;
  const links = yield* netlink.listSteps(linkTable);
  const addresses = (yield* netlink.listSteps(addressTable(0))).filter(({ isIngress }) => !isIngress);
  const routes = byRoute ? yield* netlink.listSteps(...defaultRouteTables) : [];
  const verdict = chooseExternal({ links, addresses, routes, reaching }, choice);
  if (!verdict.ok) return verdict;
  const connected = yield* netlink.listSteps(...connectedRouteTables(verdict.external.index));
  return { ok: true, external: { ...verdict.external, neighbourhood: neighbourhoodOf(connected) } };
}
