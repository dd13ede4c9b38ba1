/**
 * One peer through the tunnel: a small ping and a TCP connection at once, then full-sized pings; what fails is followed by the probe that
 * says why. Over within eight seconds whatever happens.
 */

import type { PeerFacts } from "../../core/check/verdict.ts";
import type { EchoOutcome } from "../../host/probe/echo-socket.ts";
import type { Probes } from "../../host/probe/probes.ts";

/** Where a peer answers: inside the overlay, and outside of it. Canonical text. */
export interface PeerAddresses {
  readonly inside: string;
  readonly outside: string;
  /** Without a tunnel: the host is the next one on our link, and the address inside may be nobody's before it has containers. */
  readonly isDirect: boolean;
}

/** A small ping: whether the peer gets what is for its subnet. */
export function pingPeer(
  { inside, outside, isDirect }: PeerAddresses,
  probes: Pick<Probes, "echo" | "echoBehind">,
  timeoutMs: number,
): Promise<EchoOutcome> {
  if (isDirect) return probes.echoBehind(outside, inside, smallBytes, timeoutMs);
  return probes.echo(inside, smallBytes, timeoutMs);
}

/** Bytes of an ordinary ping. */
const smallBytes = 84;
const tries = { first: 3, full: 2, outside: 2 };
/** For the first answer; the kernel may still have to learn the way. */
const patienceMs = 500;
/** Below the second after which the kernel sends a lost first packet again, possibly by other means. */
const tcpMs = 900;

export async function probePeer(
  peer: PeerAddresses,
  { mtu, port }: { readonly mtu: number; readonly port: number },
  probes: Probes,
): Promise<PeerFacts> {
  // On the same link, and over the same card, a host's own address does as well.
  const target = peer.isDirect ? peer.outside : peer.inside;
  const [echo, tcpOutcome] = await Promise.all([
    persist(tries.first, () => pingPeer(peer, probes, patienceMs)),
    probes.connect(target, port, tcpMs),
  ]);
  const tcp = tcpOutcome === "open" || tcpOutcome === "closed";
  const nothing = { roundTripMs: null, pathMtu: null, tcp, tcpByHand: null };
  if (echo.type !== "answered") {
    const refusal = echo.type === "refused" ? echo.problem : null;
    if (tcp) return { ...nothing, refusal, underlay: null };
    const outside = await persist(tries.outside, () => probes.echo(peer.outside, smallBytes, patienceMs));
    return { ...nothing, refusal, underlay: outside.type === "answered" };
  }
  const sizedMs = Math.min(patienceMs, 100 + 4 * echo.ms);
  // The first ping may have paid for what is cold on the way; the shortest time says how far the peer is.
  let roundTripMs = echo.ms;
  const passes = async (bytes: number): Promise<boolean> => {
    const outcome = await persist(bytes === mtu ? tries.full : 1, () => probes.echo(target, bytes, sizedMs));
    if (outcome.type === "answered") roundTripMs = Math.min(roundTripMs, outcome.ms);
    return outcome.type === "answered";
  };
  const [pathMtu, tcpByHand] = await Promise.all([
    largestPassing({ passes: smallBytes, most: mtu }, passes),
    tcp ? null : probes.synByHand(target, port, patienceMs),
  ]);
  return { roundTripMs, refusal: null, pathMtu, tcp, tcpByHand, underlay: null };
}

/** Asks again only after silence, which may be a lost packet. */
export async function persist(times: number, ask: () => Promise<EchoOutcome>): Promise<EchoOutcome> {
  const outcome = await ask();
  return outcome.type === "silent" && times > 1 ? persist(times - 1, ask) : outcome;
}

/** The full size first, since it mostly passes; then by halves. `known.passes` is known to pass. */
async function largestPassing(
  known: { readonly passes: number; readonly most: number },
  passes: (bytes: number) => Promise<boolean>,
): Promise<number> {
  let { passes: low, most: high } = known;
  if (high <= low || (await passes(high))) return high;
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if (await passes(middle)) low = middle;
    else high = middle;
  }
  return low;
}
