/**
 * One peer through the tunnel: small probes first, then full-size ones of a kind that the peer's firewall allows. A failure is followed by
 * the probes that find its cause. It ends within ten seconds.
 */

import type { PeerFacts } from "../../core/check/verdict.ts";
import type { EchoOutcome } from "../../host/probe/echo-socket.ts";
import type { Probes } from "../../host/probe/probes.ts";

/** Where a peer answers: inside the overlay, and outside of it. Canonical text. */
export interface PeerAddresses {
  readonly inside: string;
  readonly outside: string;
  readonly container: string;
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
export const smallBytes = 84;
/** The TCP ports that `agent net firewall` opens on every host: DNS for the overlay's addresses, and the client port for the hosts'. */
export const allowedPorts = { dns: 53, client: 2379 } as const;
/** Those of `agent net check` and `agent doctor`. Any of the allowed ports may respond in their place. */
const defaultPorts = [1, allowedPorts.client];
const tries = { first: 3, full: 2 };
/** For the first answer; the kernel may still have to learn the way. */
const patienceMs = 500;
/** Below the second after which the kernel sends a lost first packet again, possibly by other means. */
const tcpMs = 900;

/** A closed port counts too, because the peer has responded. */
export async function connects(
  probes: Probes,
  address: string,
  port: number,
  timeoutMs: number,
): Promise<boolean> {
  return ["open", "closed"].includes(await probes.connect(address, port, timeoutMs));
}

/** Resolves at the first response, without waiting for the other probes to time out. */
export function anyResponds(results: readonly Promise<boolean>[]): Promise<boolean> {
  return Promise.any(results.map(async (result) => (await result) || Promise.reject())).catch(() => false);
}

/** Whether the host responds outside the overlay, to a ping or on its client port. */
export function isUp({ outside }: PeerAddresses, probes: Probes, timeoutMs: number): Promise<boolean> {
  const echo = probes.echo(outside, smallBytes, timeoutMs).then(({ type }) => type === "answered");
  return anyResponds([echo, connects(probes, outside, allowedPorts.client, timeoutMs)]);
}

/**
 * Whether a packet for a container reaches the peer's router, which reports that its hop limit has run out. No input rule applies to such
 * a packet. Linux sends only one of these reports per second, so they cannot measure loss.
 */
export async function routes(
  peer: PeerAddresses,
  probes: Probes,
  bytes: number,
  timeoutMs: number,
): Promise<boolean> {
  const router = peer.isDirect ? peer.outside : peer.inside;
  return (await probes.echoBehind(router, peer.container, bytes, timeoutMs)).type === "answered";
}

type SizedProbe = (bytes: number, timeoutMs: number) => Promise<EchoOutcome>;

export async function probePeer(
  peer: PeerAddresses,
  { mtu, port }: { readonly mtu: number; readonly port: number },
  probes: Probes,
): Promise<PeerFacts> {
  // On the same link, and over the same card, a host's own address does as well.
  const target = peer.isDirect ? peer.outside : peer.inside;
  const ports = [port, ...Object.values(allowedPorts)];
  const [echo, ...connected] = await Promise.all([
    persist(tries.first, () => pingPeer(peer, probes, patienceMs)),
    ...ports.map((each) => connects(probes, target, each, tcpMs)),
  ]);
  const isRouted = echo.type === "answered" || (await routes(peer, probes, smallBytes, patienceMs));
  // Without a tunnel, the other probes go to the host's own address, and say nothing about the overlay.
  const isTestable = isRouted || !peer.isDirect;
  const tcp = defaultPorts.includes(port) && isTestable ? connected.includes(true) : connected[0]!;
  const ping: SizedProbe = (bytes, ms) => probes.echo(target, bytes, ms);
  const syns = ports.map(
    (each): SizedProbe =>
      (bytes, ms) =>
        probes.synByHand(target, each, bytes, ms),
  );
  const kinds = isTestable ? [ping, ...syns] : [];
  const isPinged = echo.type === "answered" && !peer.isDirect;
  const found = isPinged ? { send: ping, ms: echo.ms } : await firstAnswered(kinds);
  if (!found) {
    const underlay = tcp || isRouted ? null : await isUp(peer, probes, tcpMs);
    const refusal = echo.type === "refused" ? echo.problem : null;
    return { roundTripMs: null, pathMtu: null, tcp, tcpByHand: null, isRouted, refusal, underlay };
  }
  const sizedMs = Math.min(patienceMs, 100 + 4 * found.ms);
  // The first probe may have paid for what is cold on the way; the shortest time says how far the peer is.
  let roundTripMs = found.ms;
  const passes = async (bytes: number): Promise<boolean> => {
    const outcome = await persist(bytes === mtu ? tries.full : 1, () => found.send(bytes, sizedMs));
    if (outcome.type === "answered") roundTripMs = Math.min(roundTripMs, outcome.ms);
    return outcome.type === "answered";
  };
  const [pathMtu, tcpByHand] = await Promise.all([
    largestPassing({ passes: smallBytes, most: mtu }, passes),
    tcp ? null : firstAnswered(defaultPorts.includes(port) ? syns : syns.slice(0, 1)).then(Boolean),
  ]);
  return { roundTripMs, refusal: null, pathMtu, tcp, tcpByHand, isRouted, underlay: null };
}

async function firstAnswered(
  kinds: readonly SizedProbe[],
): Promise<{ send: SizedProbe; ms: number } | undefined> {
  const outcomes = await Promise.all(kinds.map((send) => send(smallBytes, patienceMs)));
  return outcomes.flatMap((each, at) =>
    each.type === "answered" ? { send: kinds[at]!, ms: each.ms } : [],
  )[0];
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
