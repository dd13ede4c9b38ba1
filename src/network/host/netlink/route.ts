/** Routes of the main table: RTM_NEWROUTE, RTM_DELROUTE, RTM_GETROUTE and rtmsg (flannel.md 7). Pure codec. */
import { type AddressText, baseOf, type PrefixText, prefixParts } from "../../core/address.ts";
import type { Route } from "../../core/kernel-state.ts";
import { AF_INET, AF_INET6, address, decodeAttributes, familyNumber, readAddress, u32 } from "./message.ts";

export const routeType = { NEW: 24, DEL: 25, GET: 26 } as const;

const RTA = { DST: 1, OIF: 4, GATEWAY: 5, PRIORITY: 6, TABLE: 15 } as const;
/** Kinds of routes that we tell apart; others are `other`. */
const kinds = { unicast: 1, local: 2, blackhole: 6 } as const;
const kindNames = new Map(
  Object.entries(kinds).map(([name, number]) => [number as number, name as keyof typeof kinds]),
);
const RTNH_F_ONLINK = 4;
/** Asks for the table's own entry. */
const RTM_F_FIB_MATCH = 0x2000;
export const tableMain = 254;
/** The routing protocol number of flannel's routes, and of ours on devices of our own. */
export const protocolBoot = 3;
/**
 * The number of our routes on others' devices, where it alone says whose they are: of those that the kernel leaves to user space, one that
 * no routing daemon is known to use.
 */
export const protocolOwn = 173;
/** Every other route to the same destination comes first. */
const priorityLast = 0xffff_ffff;
const scopeUniverse = 0;
/** Of routes without a gateway. */
export const scopeLink = 253;
/** What the kernel makes of priority 0 for an IPv6 route. */
const ipv6Priority = 1024;

/** A route as the kernel describes it. */
export interface LinkRoute {
  /** Null for one with several next hops or none. */
  readonly device: number | null;
  readonly destination: PrefixText;
  readonly gateway: AddressText | null;
  readonly onlink: boolean;
  /** `local` leads to this host itself. */
  readonly kind: keyof typeof kinds | "other";
  readonly table: number;
  readonly protocol: number;
  readonly priority: number;
}

/** A request to add or delete a route over the link; the kernel's default priority. A blackhole has no link. */
export function encodeRoute(index: number, route: Omit<Route, "device">, protocol = protocolBoot): Buffer[] {
  const { destination, gateway, onlink, kind } = route;
  const body = Buffer.alloc(12);
  body[0] = familyNumber(destination);
  body[1] = prefixParts(destination)?.length ?? 0;
  body[4] = tableMain;
  body[5] = protocol;
  body[6] = gateway === null && kind === "unicast" ? scopeLink : scopeUniverse;
  body[7] = kinds[kind];
  body.writeUInt32LE(onlink ? RTNH_F_ONLINK : 0, 8);
  return [
    body,
    address(RTA.DST, baseOf(destination)),
    ...(gateway === null ? [] : [address(RTA.GATEWAY, gateway)]),
    ...(kind === "unicast" ? [u32(RTA.OIF, index)] : []),
  ];
}

/** The last resort for a destination: packets go nowhere while no other route leads there. */
export function encodeDeadEnd(destination: PrefixText): Buffer[] {
  const route = { destination, gateway: null, onlink: false, kind: "blackhole" } as const;
  return [...encodeRoute(0, route, protocolOwn), u32(RTA.PRIORITY, priorityLast)];
}

/** The request for one family's dead ends. Kernels that do not choose send the whole table (see isDeadEnd). */
export function encodeDeadEndQuery(family: number): Buffer[] {
  const body = Buffer.alloc(12);
  body[0] = family;
  body[4] = tableMain;
  body[5] = protocolOwn;
  body[7] = kinds.blackhole;
  return [body];
}

export function isDeadEnd({ protocol, kind, priority, table }: LinkRoute): boolean {
  return protocol === protocolOwn && kind === "blackhole" && priority === priorityLast && table === tableMain;
}

/** The request for one family's main table; with an index, only the routes over that link (needs GET_STRICT_CHK). */
export function encodeRouteQuery(family: number, index: number | null): Buffer[] {
  const body = Buffer.alloc(12);
  body[0] = family;
  body[4] = tableMain;
  return index === null ? [body] : [body, u32(RTA.OIF, index)];
}

/** The request for the route that a packet to this address would take: the entry of the table itself, not what the kernel made of it. */
export function encodeRouteLookup(destination: AddressText): Buffer[] {
  const body = Buffer.alloc(12);
  body[0] = familyNumber(destination);
  body[1] = body[0] === AF_INET ? 32 : 128;
  body.writeUInt32LE(RTM_F_FIB_MATCH, 8);
  return [body, address(RTA.DST, destination)];
}

/** Null for families other than IP. */
export function decodeRoute(body: Buffer): LinkRoute | null {
  if (body[0] !== AF_INET && body[0] !== AF_INET6) return null;
  const attributes = decodeAttributes(body, 12);
  const everywhere = body[0] === AF_INET ? "0.0.0.0" : "::";
  return {
    destination: `${readAddress(attributes.get(RTA.DST)) ?? everywhere}/${body[1]}`,
    gateway: readAddress(attributes.get(RTA.GATEWAY)),
    onlink: (body.readUInt32LE(8) & RTNH_F_ONLINK) !== 0,
    kind: kindNames.get(body[7]!) ?? "other",
    device: attributes.get(RTA.OIF)?.readUInt32LE(0) ?? null,
    table: attributes.get(RTA.TABLE)?.readUInt32LE(0) ?? body[4]!,
    protocol: body[5]!,
    priority: attributes.get(RTA.PRIORITY)?.readUInt32LE(0) ?? 0,
  };
}

/** Whether the route is of the kind that we make: main table, the given protocol, default priority. */
export function isOwnKind(route: LinkRoute, protocol = protocolBoot): boolean {
  const { table, kind, priority, destination } = route;
  const usual = priority === 0 || (priority === ipv6Priority && destination.includes(":"));
  return (
    table === tableMain &&
    route.protocol === protocol &&
    (kind === "unicast" || kind === "blackhole") &&
    usual
  );
}

/** Whether the route is a default route of the main table that leads out over one link. */
export function isDefault(route: LinkRoute): boolean {
  return (
    route.table === tableMain &&
    route.kind === "unicast" &&
    route.destination.endsWith("/0") &&
    route.device !== null
  );
}
