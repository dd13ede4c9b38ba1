/** Pings over the overlay, with the probes of `agent net check`. The peer's kernel responds, so a busy or stopped agent loses no packet. */
import { AgentError } from "../../../base/errors.ts";
import type { Probes } from "../../../network/host/probe/probes.ts";
import { peerAddresses } from "../../../network/shell/check/peer-checker.ts";
import type { PeerAddresses } from "../../../network/shell/check/probe-peer.ts";
import type { NetworkStatus } from "../../../network/shell/module.ts";
import { clientPort } from "../../../trust/core/records.ts";
import { hostTimings } from "../../../units/core/host-timings.ts";
import type { LinkRound } from "../core/links.ts";
import type { Overlay } from "../shell/checker.ts";

const pings = { screening: 2, round: 10 } as const;
const connections = 8;
const smallBytes = 84;
const clean: LinkRound = { fault: null, loss: 0 };

export function overlayOf(status: NetworkStatus, probes: Probes): Overlay | null {
  const { publicIp: self, mtu, peers } = status;
  if (self === null || mtu === null) return null;
  const addressesOf = (peer: string): PeerAddresses => {
    const addresses = peerAddresses(peers.find(({ publicIp }) => publicIp === peer)!, status);
    return addresses.isDirect ? { ...addresses, inside: addresses.outside } : addresses;
  };
  const lossTo = async (address: string, bytes: number, count: number): Promise<number> => {
    try {
      const sent = Array.from({ length: count }, () => probes.echo(address, bytes, hostTimings.ping));
      // A sender that is told of a smaller MTU adapts to it.
      const lost = (await Promise.all(sent)).filter(({ type }) => type === "silent" || type === "refused");
      return lost.length / count;
    } catch (error) {
      // An agent that may not ping learns nothing about its links.
      if (error instanceof AgentError) return 0;
      throw error;
    }
  };
  return {
    self,
    peers: peers.map(({ publicIp }) => publicIp),
    passes: async (peer) => (await lossTo(addressesOf(peer).inside, mtu, pings.screening)) === 0,
    async measure(peer) {
      const { inside, outside } = addressesOf(peer);
      // Under a rate limit for pings, the first ones pass. If those were small, the MTU would seem to be at fault.
      const [loss, small, underlay, ...tcp] = await Promise.all([
        lossTo(inside, mtu, pings.round),
        lossTo(inside, smallBytes, 1),
        lossTo(outside, smallBytes, 1),
        ...Array.from({ length: connections }, () => probes.connect(inside, clientPort, hostTimings.ping)),
      ]);
      const answered = tcp.filter((outcome) => outcome === "open" || outcome === "closed").length;
      if (loss === 1 && small === 0) return { fault: "mtu", loss };
      // A firewall that drops or limits only pings harms no replica.
      if (loss === 0 || answered === connections) return clean;
      if (loss < 1 || answered > 0) return { fault: "loss", loss };
      return { fault: underlay === 0 ? "blocked" : "down", loss };
    },
  };
}
