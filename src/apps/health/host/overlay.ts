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

interface RoundSize {
  readonly pings: number;
  readonly connections: number;
}

const screeningPings = 2;
const fullRound: RoundSize = { pings: 10, connections: 8 };
/** Enough to see that a link still loses everything. In a partition, every host follows several such links. */
const shortRound: RoundSize = { pings: 1, connections: 1 };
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
  const connects = async (address: string): Promise<boolean> =>
    ["open", "closed"].includes(await probes.connect(address, clientPort, hostTimings.ping));
  const measure = async (peer: string, count: RoundSize): Promise<LinkRound> => {
    const { inside, outside } = addressesOf(peer);
    // Under a rate limit for pings, the first ones pass. If those were small, the MTU would seem to be at fault.
    const [loss, small, underlay, ...tcp] = await Promise.all([
      lossTo(inside, mtu, count.pings),
      lossTo(inside, smallBytes, 1),
      lossTo(outside, smallBytes, 1),
      ...Array.from({ length: count.connections }, () => connects(inside)),
    ]);
    if (loss === 1 && small === 0) return { fault: "mtu", loss };
    // A firewall that drops or limits only pings harms no replica.
    if (loss === 0 || !tcp.includes(false)) return clean;
    if (loss < 1 || tcp.includes(true)) return { fault: "loss", loss };
    return { fault: underlay === 0 ? "blocked" : "down", loss };
  };
  return {
    self,
    peers: peers.map(({ publicIp }) => publicIp),
    passes: async (peer) => (await lossTo(addressesOf(peer).inside, mtu, screeningPings)) === 0,
    async measure(peer, losesAll) {
      const round = losesAll ? await measure(peer, shortRound) : undefined;
      return round?.loss === 1 ? round : measure(peer, fullRound);
    },
  };
}
