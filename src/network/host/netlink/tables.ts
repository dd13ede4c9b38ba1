/**
 * The kernel's tables as they are asked for: each is a request, and how to read one entry of the answer. Old kernels answer
 * with more than was asked for, so every reader looks at what it gets.
 */
import { addressType, decodeAddress, encodeAddressQuery, type LinkAddress } from "./address.ts";
import { decodeLink, encodeLinkBody, type Link, linkType } from "./link.ts";
import { AF_INET, AF_INET6 } from "./message.ts";
import {
  AF_BRIDGE,
  decodeNeighbour,
  encodeForwardingQuery,
  encodeNeighbourQuery,
  type LinkNeighbour,
  neighbourType,
} from "./neighbour.ts";
import type { Request } from "./request-socket.ts";
import { decodeRoute, encodeRouteQuery, type LinkRoute, protocolOwn, routeType, scopeLink } from "./route.ts";

export interface Table<Entry> {
  readonly request: Request;
  /** Null for what does not belong to the table. */
  read(body: Buffer): Entry | null;
}

export function table<Entry>(
  operation: string,
  type: number,
  parts: Buffer[],
  read: Table<Entry>["read"],
): Table<Entry> {
  return { request: { operation, type, flags: 0, parts }, read };
}

export const linkTable: Table<Link> = table("list links", linkType.GET, [encodeLinkBody()], decodeLink);

/** Addresses of one link, or of all with index 0. */
export function addressTable(index: number): Table<LinkAddress> {
  return table("list addresses", addressType.GET, encodeAddressQuery(index), (body) =>
    only(decodeAddress(body), (entry) => index === 0 || entry.index === index),
  );
}

/** Routes of the main table over one link: a table a family. */
export function routeTables(index: number): readonly Table<LinkRoute>[] {
  return families(index, () => true);
}

/**
 * Default routes of the main table. A host may have a hundred thousand others, so those are passed over by their headers, as they are in
 * `connectedRouteTables`.
 */
export const defaultRouteTables = families(null, (body) => body[1] === 0);

/** Routes of one link that may have no gateway: of IPv4 those whose scope is the link. */
export function connectedRouteTables(index: number): readonly Table<LinkRoute>[] {
  return families(index, (body) => (body[0] === AF_INET ? body[6] === scopeLink : body[5] !== protocolOwn));
}

function families(index: number | null, isMeant: (body: Buffer) => boolean): readonly Table<LinkRoute>[] {
  return [AF_INET, AF_INET6].map((family) =>
    table("list routes", routeType.GET, encodeRouteQuery(family, index), (body) =>
      // A kernel without IPv6 answers with what it has.
      body[0] === family && isMeant(body)
        ? only(decodeRoute(body), (route) => index === null || route.device === index)
        : null,
    ),
  );
}

/** The ARP and neighbour discovery entries of one link. */
export function neighbourTable(index: number): Table<LinkNeighbour> {
  return table("list neighbours", neighbourType.GET, encodeNeighbourQuery(index), (body) =>
    only(decodeNeighbour(body), (entry) => entry.index === index),
  );
}

/** The forwarding entries of one link itself, not of a bridge above it. */
export function forwardingTable(index: number): Table<LinkNeighbour> {
  return table("list forwarding entries", neighbourType.GET, encodeForwardingQuery(index), (body) =>
    only(decodeNeighbour(body), (entry) => entry.index === index && entry.family === AF_BRIDGE && entry.self),
  );
}

function only<Entry>(entry: Entry | null, belongs: (entry: Entry) => boolean): Entry | null {
  return entry !== null && belongs(entry) ? entry : null;
}
