/** The probing host of peer.test.ts, run inside a namespace: probes the one peer whenever the parent says so. */

import { SystemRandom, systemClock } from "../../../../../src/host/clock.ts";
import { openProbes } from "../../../../../src/network/host/probe/probes.ts";
import { probePeer } from "../../../../../src/network/shell/check/probe-peer.ts";

/** What the parent asks for. */
export interface PeerRequest {
  readonly offloadOff?: string;
  readonly inside: string;
  readonly mtu: number;
  readonly isDirect?: boolean;
}

const probes = await openProbes({ clock: systemClock, random: new SystemRandom() });
process.on("message", async ({ offloadOff, inside, mtu, isDirect }: PeerRequest) => {
  if (offloadOff) probes.switchOffloadOff(offloadOff);
  const peer = {
    inside,
    outside: "10.66.0.2",
    container: inside.replace(/\d+$/, "2"),
    isDirect: isDirect ?? false,
  };
  const facts = await probePeer(peer, { mtu, port: 1 }, probes);
  process.send?.(facts);
});
process.on("disconnect", () => probes.close());
