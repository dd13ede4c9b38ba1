/**
 * rtnetlink by its verbs: what this program asks of the kernel's links, addresses, routes and neighbours. Puts requests
 * and codecs together; knows nothing of subnets or peers. Methods throw NetlinkError.
 */
import type { Steps } from "../../../base/steps.ts";
import { errno } from "../../../host/errno.ts";
import type { AddressText, PrefixText } from "../../core/address.ts";
import type { Forwarding, Neighbour, Route } from "../../core/kernel-state.ts";
import type { Mac } from "../../core/mac.ts";
import { addressType, encodeAddress } from "./address.ts";
import { encodeDevice, type LinkDevice } from "./device.ts";
import { NetlinkError } from "./errors.ts";
import type { Libc } from "./libc.ts";
import {
  decodeLink,
  encodeKindQuestion,
  encodeLinkBody,
  encodeLinkChange,
  encodeLinkQuery,
  type Link,
  linkType,
} from "./link.ts";
import { flag } from "./message.ts";
import { encodeForwarding, encodeNeighbour, neighbourType } from "./neighbour.ts";
import { RequestSocket } from "./request-socket.ts";
import { decodeRoute, encodeRoute, encodeRouteLookup, type LinkRoute, routeType } from "./route.ts";
import { linkTable, type Table } from "./tables.ts";

export class Rtnetlink {
  readonly #socket: RequestSocket;

  /** Throws netlink.unavailable. */
  constructor(modules: { libc: Libc }) {
    this.#socket = new RequestSocket(modules.libc);
  }

  close(): void {
    this.#socket.close();
  }

  /** The link of that name, or null. */
  link(name: string): Link | null {
    return this.lookUp(name, encodeLinkQuery(name), decodeLink);
  }

  links(): Link[] {
    return this.list(linkTable);
  }

  /** All entries of a table. */
  list<Entry>({ request, read }: Table<Entry>): Entry[] {
    return this.#socket.dump(request, read);
  }

  /** The same of one or more tables, with pauses; until the end nothing else may be asked of this object. */
  *listSteps<Entry>(...tables: Table<Entry>[]): Steps<Entry[]> {
    const parts: Entry[][] = [];
    for (const { request, read } of tables) parts.push(yield* this.#socket.dumpSteps(request, read));
    return parts.flat();
  }

  createDevice(device: LinkDevice): void {
    this.create(`create ${device.name}`, linkType.NEW, encodeDevice(device));
  }

  /** Whether the kernel can make devices of this kind, with a module that it may load for the answer. */
  knowsKind(kind: string): boolean {
    try {
      this.create(`probe ${kind} support`, linkType.NEW, encodeKindQuestion(kind));
    } catch (error) {
      if (!(error instanceof NetlinkError)) throw error;
      return !isRefusal(error, errno.EOPNOTSUPP);
    }
    return true;
  }

  /** Sets the link up, with another MAC or MTU where one is given. */
  setLink(index: number, change: { mac: Mac | null; mtu: number | null }): void {
    this.change(`set link ${index} up`, linkType.NEW, encodeLinkChange(index, change));
  }

  /** Of a pair both ends go. */
  deleteLink(index: number, name: string): void {
    this.change(`delete ${name}`, linkType.DEL, [encodeLinkBody({ index })]);
  }

  addAddress(index: number, prefix: PrefixText): void {
    this.create(`add address ${prefix}`, addressType.NEW, encodeAddress(index, prefix));
  }

  deleteAddress(index: number, prefix: PrefixText): void {
    this.change(`delete address ${prefix}`, addressType.DEL, encodeAddress(index, prefix));
  }

  /** The route that a packet to this address takes, whoever made it. Throws netlink.refused where it takes none. */
  routeTo(destination: AddressText): LinkRoute | null {
    const operation = `look up route to ${destination}`;
    const request = { operation, type: routeType.GET, flags: 0, parts: encodeRouteLookup(destination) };
    return this.#socket.query(request, decodeRoute);
  }

  /** Refused with EEXIST if any route to the same destination exists: one of somebody else is never replaced. */
  addRoute(index: number, route: Route, protocol: number): void {
    this.create(`add route ${route.destination}`, routeType.NEW, encodeRoute(index, route, protocol));
  }

  deleteRoute(index: number, route: Route, protocol: number): void {
    this.change(`delete route ${route.destination}`, routeType.DEL, encodeRoute(index, route, protocol));
  }

  setNeighbour(index: number, entry: Neighbour): void {
    const operation = `set ARP entry ${entry.address}`;
    this.change(operation, neighbourType.NEW, encodeNeighbour(index, entry), flag.CREATE | flag.REPLACE);
  }

  deleteNeighbour(index: number, entry: Neighbour): void {
    this.change(`delete ARP entry ${entry.address}`, neighbourType.DEL, encodeNeighbour(index, entry));
  }

  setForwarding(index: number, entry: Forwarding): void {
    const operation = `set forwarding entry ${entry.mac}`;
    this.change(operation, neighbourType.NEW, encodeForwarding(index, entry), flag.CREATE | flag.REPLACE);
  }

  deleteForwarding(index: number, entry: Forwarding): void {
    this.change(`delete forwarding entry ${entry.mac}`, neighbourType.DEL, encodeForwarding(index, entry));
  }

  /** Null if there is no such link. */
  protected lookUp<Found>(name: string, parts: Buffer[], decode: (body: Buffer) => Found): Found | null {
    const request = { operation: `look up ${name}`, type: linkType.GET, flags: 0, parts };
    try {
      return this.#socket.query(request, decode);
    } catch (error) {
      if (isRefusal(error, errno.ENODEV)) return null;
      throw error;
    }
  }

  /** Refused if there is one already. */
  protected create(operation: string, type: number, parts: Buffer[]): void {
    this.change(operation, type, parts, flag.CREATE | flag.EXCL);
  }

  protected change(operation: string, type: number, parts: Buffer[], flags = 0): void {
    this.#socket.change({ operation, type, flags, parts });
  }
}

/** Whether the kernel answered with one of these errors. */
export function isRefusal(error: unknown, ...codes: number[]): boolean {
  return (
    error instanceof NetlinkError &&
    error.detail.code === "netlink.refused" &&
    codes.includes(error.detail.errno)
  );
}

/** Makes a change. Returns false if the kernel rejects it with one of `codes`, and throws any other error. */
export function unlessRefused(codes: readonly number[], change: () => void): boolean {
  try {
    change();
    return true;
  } catch (error) {
    if (isRefusal(error, ...codes)) return false;
    throw error;
  }
}
