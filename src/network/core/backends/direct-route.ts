/** Peers on our own link, who need no tunnel: they are gateways to their subnets (flannel.md 4.1, 4.2). */
import { isWithin } from "../address.ts";
import type { ExternalInterface } from "../kernel-port.ts";
import { type Route, unicastRoute } from "../kernel-state.ts";
import type { Peer } from "./peers.ts";

/** Whether the peer's host is reached without a gateway. */
export function isOnLink(external: ExternalInterface, peer: Peer): boolean {
  return external.neighbourhood.some((prefix) => isWithin(peer.publicIp, prefix));
}

export function directRoute(external: ExternalInterface, { subnet, publicIp }: Peer): Route {
  return unicastRoute(external.name, subnet, publicIp);
}
