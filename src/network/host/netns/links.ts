/**
 * Links, addresses and routes of one network namespace, as far as containers need them. The socket stays in the namespace in which it was
 * opened. Methods throw NetlinkError.
 */

import type { AddressText, PrefixText } from "../../core/address.ts";
import { unicastRoute } from "../../core/kernel-state.ts";
import type { Libc } from "../netlink/libc.ts";
import { encodeLinkBody, encodeLinkQuery, linkType } from "../netlink/link.ts";
import { protocolBoot } from "../netlink/route.ts";
import { Rtnetlink } from "../netlink/rtnetlink.ts";
import { addressTable, table } from "../netlink/tables.ts";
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

export class Links extends Rtnetlink {
  /** Throws netlink.unavailable. */
  constructor(libc: Libc) {
    super({ libc });
  }

  find(name: string): ContainerLink | null {
    return this.lookUp(name, encodeLinkQuery(name), decodeContainerLink);
  }

  byIndex(index: number): ContainerLink | null {
    return this.lookUp(`link ${index}`, [encodeLinkBody({ index })], decodeContainerLink);
  }

  veths(): ContainerLink[] {
    return this.list(table("list veth devices", linkType.GET, encodeVethQuery(), decodeContainerLink));
  }

  createBridge(name: string, mtu: number): void {
    this.create(`create bridge ${name}`, linkType.NEW, encodeBridge(name, mtu));
  }

  /** A pair with one end here and the other in the namespace behind `fd`. */
  createPair(here: PairEnd, there: PairEnd, fd: number): void {
    this.create(`create ${there.name} in the container`, linkType.NEW, encodePair(here, there, fd));
  }

  /** Sets a link up; with a master it becomes a port of that bridge. */
  setUp(link: Pick<ContainerLink, "index" | "name">, change: LinkChange = {}): void {
    this.change(`set ${link.name} up`, linkType.NEW, encodeUp(link.index, change));
  }

  setPort(port: ContainerLink, options: PortOptions): void {
    this.change(`configure bridge port ${port.name}`, setLink, encodePort(port.index, options));
  }

  /** Addresses of both families, without those of the link alone. */
  addresses(index: number): PrefixText[] {
    return this.list(addressTable(index))
      .filter((entry) => entry.scope !== linkScope)
      .map(({ prefix }) => prefix);
  }

  /** The links that have this address. */
  ownersOf(prefix: PrefixText): ContainerLink[] {
    const found = this.list(addressTable(0)).filter((entry) => entry.prefix === prefix);
    return found.flatMap(({ index }) => this.byIndex(index) ?? []);
  }

  addRouteVia(index: number, destination: PrefixText, gateway: AddressText | null): void {
    this.addRoute(index, unicastRoute(null, destination, gateway), protocolBoot);
  }
}
