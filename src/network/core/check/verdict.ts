/**
 * From what probes of one peer found to what is the matter, and what to do about it. The peer takes no part: any host that holds its
 * subnet's address answers, a real flanneld's too.
 */

/** What was found out about a peer. */
export interface PeerFacts {
  /** Round trip of a small ping through the tunnel; null: no answer. */
  readonly roundTripMs: number | null;
  /** Why the ping could not even be sent, or who gave it up; null if nobody said so. */
  readonly refusal: string | null;
  /** Largest packet that came back whole, in bytes with the IP header; null if no ping did. */
  readonly pathMtu: number | null;
  /** Whether anything answered when the kernel connected by TCP. */
  readonly tcp: boolean;
  /** Whether a first packet of TCP was answered whose checksum was complete when it left; null: not tried. */
  readonly tcpByHand: boolean | null;
  /** Whether the host answers outside of the tunnel; null: not asked. */
  readonly underlay: boolean | null;
}

/** What probes were made with. */
export interface CheckTerms {
  /** What containers are told to use. */
  readonly mtu: number;
  /** TCP port that was tried. */
  readonly port: number;
  /** What carries the overlay between hosts, such as `UDP port 8472`. */
  readonly carrier: string;
  /** Whether the backend has an option MTU, and how many bytes it adds to a packet. */
  readonly overhead: number | null;
}

export type PeerState =
  | "ok"
  /** Nothing comes back through the tunnel. */
  | "unreachable"
  /** Small packets pass, full ones do not. */
  | "mtu"
  /** Packets whose checksum a device completes are lost. */
  | "checksum"
  /** Pings pass, TCP is not answered in any form: a firewall. */
  | "tcp-silent"
  /** TCP passes, pings do not: a firewall; round trip and path MTU are unknown. */
  | "ping-silent";

export interface PeerVerdict {
  readonly state: PeerState;
  /** What to do, in one line; null if nothing. */
  readonly advice: string | null;
}

/** The gravest finding counts: no way at all, then lost checksums, then lost sizes, then what only limits this check. */
export function judgePeer(facts: PeerFacts, terms: CheckTerms): PeerVerdict {
  const { roundTripMs, pathMtu, tcp, tcpByHand } = facts;
  if (roundTripMs === null) {
    if (!tcp) return { state: "unreachable", advice: whyUnreachable(facts, terms) };
    const advice = "a firewall there drops pings, so that round trip and path MTU cannot be told";
    return { state: "ping-silent", advice };
  }
  if (!tcp && tcpByHand === true) {
    const advice =
      "TCP is lost where a device completes the checksums, and arrives where they are complete: run agent net check --fix";
    return { state: "checksum", advice };
  }
  if (pathMtu !== null && pathMtu < terms.mtu) return { state: "mtu", advice: whyTooSmall(pathMtu, terms) };
  if (tcp) return { state: "ok", advice: null };
  const advice = `a firewall there drops TCP port ${terms.port}; to check TCP, too, name a port that it lets pass with --port`;
  return { state: "tcp-silent", advice };
}

function whyUnreachable({ refusal, underlay }: PeerFacts, { carrier }: CheckTerms): string {
  if (refusal !== null) return `${refusal}; agent net explain says where a packet would go`;
  if (underlay === false) return "the host itself does not answer either: is it on, and on the network?";
  return `the host answers, the tunnel does not: does a firewall between the hosts let ${carrier} pass, both ways?`;
}

function whyTooSmall(pathMtu: number, { mtu, overhead }: CheckTerms): string {
  const lost = `packets of more than ${pathMtu} bytes are lost, and containers send up to ${mtu}`;
  if (overhead === null) return `${lost}: lower the MTU of the interface between the hosts`;
  return `${lost}: set "MTU": ${pathMtu + overhead} in the config's Backend, or raise the MTU of the network between the hosts`;
}
