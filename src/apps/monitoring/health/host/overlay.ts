/**
 * Measures the links of the overlay with full-size pings and TCP packets, of which a firewall needs to allow only one kind. The peer's
 * kernel responds, so a busy or stopped agent loses no packet.
 */
import { AgentError } from "../../../../base/errors.ts";
import type { EchoOutcome } from "../../../../network/host/probe/echo-socket.ts";
import type { Probes } from "../../../../network/host/probe/probes.ts";
import { peerAddresses } from "../../../../network/shell/check/peer-checker.ts";
import {
  allowedPorts,
  anyResponds,
  connects,
  isUp,
  type PeerAddresses,
  routes,
  smallBytes,
} from "../../../../network/shell/check/probe-peer.ts";
import type { NetworkStatus } from "../../../../network/shell/module.ts";
import { hostTimings } from "../../../../units/core/host-timings.ts";
import { judgeRound, type LinkRound, type ProbeResult } from "../core/links.ts";
import type { Overlay } from "../shell/checker.ts";

/** Full-size packets of each kind. One is enough to see that a link still loses everything, as several do in a partition. */
const packets = { screening: 3, fullRound: 10, shortRound: 1 } as const;

type Send = (bytes: number) => Promise<EchoOutcome>;

async function lossOf(send: Send, bytes: number, count: number): Promise<number> {
  const outcomes = await Promise.all(Array.from({ length: count }, () => send(bytes)));
  // A sender that is told of a smaller MTU adapts to it.
  return outcomes.filter(({ type }) => type === "silent" || type === "refused").length / count;
}

/** An agent that may not open raw sockets learns nothing about its links. `agent doctor` reports that. */
function ifUnavailable<Result>(result: Result): (error: unknown) => Result {
  return (error) => {
    if (error instanceof AgentError) return result;
    throw error;
  };
}

export function overlayOf(status: NetworkStatus, probes: Probes): Overlay | null {
  const { publicIp: self, mtu, peers } = status;
  if (self === null || mtu === null) return null;
  const addressesOf = (peer: string): PeerAddresses => {
    const addresses = peerAddresses(peers.find(({ publicIp }) => publicIp === peer)!, status);
    return addresses.isDirect ? { ...addresses, inside: addresses.outside } : addresses;
  };
  const kindsOf = ({ inside }: PeerAddresses, ms: number): Record<"ping" | "dns" | "client", Send> => ({
    ping: (bytes) => probes.echo(inside, bytes, ms),
    dns: (bytes) => probes.synByHand(inside, allowedPorts.dns, bytes, ms),
    client: (bytes) => probes.synByHand(inside, allowedPorts.client, bytes, ms),
  });
  const passesOnlyTcp = async (peer: PeerAddresses): Promise<boolean> => {
    // Both steps together take no longer than a lost ping, so that they do not delay the detection of a fault.
    const { ping, dns, client } = kindsOf(peer, hostTimings.ping / 2);
    if ((await lossOf(ping, smallBytes, 1)) === 0) return false;
    return (await lossOf(peer.isDirect ? client : dns, mtu, packets.screening)) === 0;
  };
  const passes = async (peer: PeerAddresses): Promise<boolean> => {
    const { ping } = kindsOf(peer, hostTimings.ping);
    const [loss, isTcpOnly] = await Promise.all([lossOf(ping, mtu, packets.screening), passesOnlyTcp(peer)]);
    return loss === 0 || (loss === 1 && isTcpOnly);
  };
  const measure = async (peer: PeerAddresses, count: number): Promise<LinkRound> => {
    const resultOf = async (send: Send): Promise<ProbeResult> => {
      // Under a rate limit, the first packets pass. If those were small, the MTU would seem to be at fault.
      const [loss, small] = await Promise.all([lossOf(send, mtu, count), lossOf(send, smallBytes, 1)]);
      return { loss, passesSmall: small === 0 };
    };
    const { ping, dns, client } = kindsOf(peer, hostTimings.ping);
    const connect = (port: number): Promise<boolean> => connects(probes, peer.inside, port, hostTimings.ping);
    const reached = anyResponds([routes(peer, probes, mtu, hostTimings.ping), connect(allowedPorts.client)]);
    const up = isUp(peer, probes, hostTimings.ping);
    // This host's own firewall may reject DNS, so that response does not show that the peer is reached.
    const responded = anyResponds([reached, up, connect(allowedPorts.dns)]);
    // Each TCP packet costs a socket, and in a partition every host watches several silent peers.
    const tcp = responded.then((any) => Promise.all(any ? [dns, client].map(resultOf) : []));
    const [isReached, isHostUp, pings, syns] = await Promise.all([reached, up, resultOf(ping), tcp]);
    return judgeRound([pings, ...syns], { isReached, isHostUp });
  };
  return {
    self,
    peers: peers.map(({ publicIp }) => publicIp),
    passes: (peer) => passes(addressesOf(peer)).catch(ifUnavailable(true)),
    async measure(peer, losesAll) {
      const addresses = addressesOf(peer);
      const roundOf = (count: number): Promise<LinkRound> =>
        measure(addresses, count).catch(ifUnavailable({ fault: null, loss: 0 }));
      const round = losesAll ? await roundOf(packets.shortRound) : undefined;
      return round?.loss === 1 ? round : roundOf(packets.fullRound);
    },
  };
}
