/** What a notification of the kernel is about, as far as it concerns us. */
import type { PrefixText } from "../core/address.ts";
import type { KernelNews } from "../core/kernel-port.ts";
import type { EntryNews, ListedEntry } from "../core/kernel-state.ts";
import type { Mac } from "../core/mac.ts";
import { addressType, decodeAddress } from "./netlink/address.ts";
import { decodeLink, linkType } from "./netlink/link.ts";
import type { Message } from "./netlink/message.ts";
import { AF_BRIDGE, decodeNeighbour, neighbourType } from "./netlink/neighbour.ts";
import { decodeRoute, isOwnKind, protocolBoot, protocolOwn, routeType, tableMain } from "./netlink/route.ts";
import { isInTheWay, routeOn } from "./read-kernel.ts";

/** Where our part of the kernel is, by index. */
export interface Places {
  /** Our devices by name; 0 while there is none of that name. */
  readonly devices: ReadonlyMap<string, number>;
  /** The external interface, if routes of ours are there. */
  readonly external: { readonly name: string; readonly index: number } | null;
  readonly networks: readonly PrefixText[];
}

/** When it is not known what changed. */
export const allNews: KernelNews = { own: true, external: true, entries: [] };
const own: KernelNews = { own: true, external: false, entries: [] };
const external: KernelNews = { own: false, external: true, entries: [] };

/**
 * Null for what is none of our business: on a busy host most routes and neighbours are others'. Of foreign routes only those
 * count that can move the external interface (to everywhere), or stand where ours would be.
 */
export function newsOf(message: Message, places: Places): KernelNews | null {
  switch (message.type) {
    case linkType.NEW:
    case linkType.DEL: {
      const { name, index } = decodeLink(message.body);
      // When it goes down, the routes over it vanish without a word.
      if (index === places.external?.index) return allNews;
      return places.devices.has(name) || ownName(places, index) !== null ? own : external;
    }
    case addressType.NEW:
    case addressType.DEL:
      return ownName(places, decodeAddress(message.body)?.index ?? null) !== null ? own : external;
    case routeType.NEW:
    case routeType.DEL:
      return newsOfRoute(message, places);
    case neighbourType.NEW:
    case neighbourType.DEL:
      return newsOfNeighbour(message, places);
    default:
      return null;
  }
}

function ownName({ devices }: Places, index: number | null): string | null {
  for (const [name, known] of devices) if (known !== 0 && known === index) return name;
  return null;
}

function newsOfRoute({ type, body }: Message, places: Places): KernelNews | null {
  const route = decodeRoute(body);
  if (route === null) return null;
  const device = ownName(places, route.device);
  const outside = places.external?.index === route.device ? places.external.name : null;
  const ours = isOwnKind(route, device === null ? protocolOwn : protocolBoot);
  if (isInTheWay(route, places.networks) || (ours && device !== null))
    return about({ list: "routes", entry: routeOn(device ?? outside, route) }, type === routeType.NEW, ours);
  return route.table === tableMain && route.destination.endsWith("/0") ? external : null;
}

/** Of an entry that has no MAC, or is gone, only the key counts. */
const noMac = "" as Mac;

function newsOfNeighbour({ type, body }: Message, places: Places): KernelNews | null {
  const { family, index, permanent, address, mac } = decodeNeighbour(body);
  const device = ownName(places, index);
  if (device === null || address === null) return null;
  const present = type === neighbourType.NEW && permanent;
  return family === AF_BRIDGE
    ? about({ list: "forwarding", entry: { device, mac: mac ?? noMac, destination: address } }, present)
    : about({ list: "neighbours", entry: { device, address, mac: mac ?? noMac } }, present);
}

function about(item: ListedEntry, present: boolean, ours = true): KernelNews {
  const news: EntryNews = { ...item, present, ours };
  return { own: false, external: false, entries: [news] };
}
