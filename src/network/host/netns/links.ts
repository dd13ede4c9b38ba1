/**
 * Links, addresses and routes of one network namespace, as far as containers need them. The socket stays in the namespace in which it was
 * opened. Methods throw NetlinkError.
 */

import { errno } from "../../../host/errno.ts";
import type { AddressText, PrefixText } from "../../core/address.ts";
import { addressType, encodeAddress, type LinkAddress } from "../netlink/address.ts";
import type { Libc } from "../netlink/libc.ts";
import { encodeLinkBody, encodeLinkQuery, linkType } from "../netlink/link.ts";
import { flag } from "../netlink/message.ts";
import { RequestSocket } from "../netlink/request-socket.ts";
import { encodeRoute, routeType } from "../netlink/route.ts";
import { isRefusal } from "../netlink/rtnetlink.ts";
import { addressTable } from "../netlink/tables.ts";
import {
  type ContainerLink,
  decodeContainerLink,
  encodeBridge,
  encodePair,
  encodePort,
  encodeUp,
  encodeVethQuery,
  type LinkChange,
  type PairEnd,
  type PortOptions,
} from "./container-link.ts";

/** RTM_SETLINK: what a bridge wants to hear about its ports. */
const setLink = 19;
/** Addresses that reach no farther than one link: the kernel makes them by itself. */
const linkScope = 253;

export class Links {
  readonly #socket: RequestSocket;

  /** Throws netlink.unavailable. */
  constructor(libc: Libc) {
    this.#socket = new RequestSocket(libc);
  }

  close(): void {
    this.#socket.close();
  }

  find(name: string): ContainerLink | null {
    return this.#find(`look up ${name}`, encodeLinkQuery(name));
  }

  byIndex(index: number): ContainerLink | null {
    return this.#find(`look up link ${index}`, [encodeLinkBody({ index })]);
  }

  veths(): ContainerLink[] {
    const request = {
      operation: "list veth devices",
      type: linkType.GET,
      flags: 0,
      parts: encodeVethQuery(),
    };
    return this.#socket.dump(request, decodeContainerLink);
  }

  createBridge(name: string, mtu: number): void {
    this.#create(`create bridge ${name}`, linkType.NEW, encodeBridge(name, mtu));
  }

  /** A pair with one end here and the other in the namespace behind `fd`. */
  createPair(here: PairEnd, there: PairEnd, fd: number): void {
    this.#create(`create ${there.name} in the container`, linkType.NEW, encodePair(here, there, fd));
  }

  /** Sets a link up; with a master it becomes a port of that bridge. */
  setUp(link: Pick<ContainerLink, "index" | "name">, change: LinkChange = {}): void {
    this.#change(`set ${link.name} up`, linkType.NEW, encodeUp(link.index, change));
  }

  setPort(port: ContainerLink, options: PortOptions): void {
    this.#change(`configure bridge port ${port.name}`, setLink, encodePort(port.index, options));
  }

  /** Of a pair both ends go. */
  delete({ name, index }: ContainerLink): void {
    this.#change(`delete ${name}`, linkType.DEL, [encodeLinkBody({ index })]);
  }

  /** Addresses of both families, without those of the link alone. */
  addresses(index: number): PrefixText[] {
    return this.#listAddresses(index)
      .filter((entry) => entry.index === index && entry.scope !== linkScope)
      .map(({ prefix }) => prefix);
  }

  /** The links that have this address. */
  ownersOf(prefix: PrefixText): ContainerLink[] {
    const found = this.#listAddresses(0).filter((entry) => entry.prefix === prefix);
    return found.flatMap(({ index }) => this.byIndex(index) ?? []);
  }

  addAddress(index: number, prefix: PrefixText): void {
    this.#create(`add address ${prefix}`, addressType.NEW, encodeAddress(index, prefix));
  }

  deleteAddress(index: number, prefix: PrefixText): void {
    this.#change(`delete address ${prefix}`, addressType.DEL, encodeAddress(index, prefix));
  }

  addRoute(index: number, destination: PrefixText, gateway: AddressText | null): void {
    const route = { destination, gateway, onlink: false, kind: "unicast" } as const;
    this.#create(`add route ${destination}`, routeType.NEW, encodeRoute(index, route));
  }

  /** Index 0 lists those of all links. */
  #listAddresses(index: number): LinkAddress[] {
    const { request, read } = addressTable(index);
    return this.#socket.dump(request, read);
  }

  #find(operation: string, parts: Buffer[]): ContainerLink | null {
    try {
      return this.#socket.query({ operation, type: linkType.GET, flags: 0, parts }, decodeContainerLink);
    } catch (error) {
      if (isRefusal(error, errno.ENODEV)) return null;
      throw error;
    }
  }

  /** Refused if there is one already. */
  #create(operation: string, type: number, parts: Buffer[]): void {
    this.#socket.change({ operation, type, flags: flag.CREATE | flag.EXCL, parts });
  }

  #change(operation: string, type: number, parts: Buffer[]): void {
    this.#socket.change({ operation, type, flags: 0, parts });
  }
}
