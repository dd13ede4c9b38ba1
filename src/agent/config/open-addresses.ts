/** The addresses that other machines can use without a certificate. */

import { isLoopback, placeOf } from "../../host/urls.ts";
import type { AgentConfig } from "./config.ts";
import { verifiesAllClients } from "./tls.ts";

/** The addresses outside loopback on which this agent serves clients without asking for a certificate. */
export function openAddressesOf({ listenClient, fleet, tls }: AgentConfig): string[] {
  return [...listenClient, ...fleet.listen]
    .filter(
      (address) =>
        address.path === undefined && !isLoopback(address.host) && !verifiesAllClients(tls, [address]),
    )
    .map(placeOf);
}

/** The same for peers. The store's authentication does not apply to them. */
export function openPeerAddressesOf({ store }: AgentConfig): string[] {
  if (store.type !== "member") return [];
  const { listenPeer, peerTls } = store.server;
  return listenPeer
    .filter(({ path, host }) => path === undefined && !isLoopback(host))
    .filter(({ tls }) => tls !== "only" || !peerTls?.port?.requireCertificate)
    .map(placeOf);
}
