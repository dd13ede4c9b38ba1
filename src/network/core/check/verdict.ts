/**
 * From what probes of one peer found to what is the matter, and what to do about it. The peer takes no part: any host that holds its
 * subnet's address answers, a real flanneld's too.
 */
import type { Problem } from "../../../base/problem.ts";

/** What was found out about a peer. */
export interface PeerFacts {
  /** Round trip of a small probe through the tunnel; null: no answer. */
  readonly roundTripMs: number | null;
  /** Why the ping could not even be sent, or who gave it up; null if nobody said so. */
  readonly refusal: string | null;
  /** Largest packet that came back whole, in bytes with the IP header; null if none did. */
  readonly pathMtu: number | null;
  /** Whether anything answered when the kernel connected by TCP. */
  readonly tcp: boolean;
  /** Whether a first packet of TCP was answered whose checksum was complete when it left; null: not tried. */
  readonly tcpByHand: boolean | null;
  /** Whether a packet for the peer's subnet is known to reach it. */
  readonly isRouted: boolean;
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
  /** The peer is reached, but its firewall drops the probes that measure round trip and path MTU. */
  | "ping-silent";

export interface PeerVerdict {
  readonly state: PeerState;
  readonly finding: Problem | null;
}

/** The gravest finding counts: no way at all, then lost checksums, then lost sizes, then what only limits this check. */
export function judgePeer(facts: PeerFacts, terms: CheckTerms): PeerVerdict {
  const { roundTripMs, pathMtu, tcp, tcpByHand } = facts;
  const verdict = (state: PeerState, problem: string, advice = ""): PeerVerdict => ({
    state,
    finding: { problem, advice },
  });
  if (roundTripMs === null) {
    if (!tcp && !facts.isRouted) return { state: "unreachable", finding: whyUnreachable(facts, terms) };
    return verdict(
      "ping-silent",
      "a firewall on the peer drops pings, so round-trip time and path MTU cannot be measured",
      "allow pings or TCP port 53 from the overlay",
    );
  }
  if (!tcp && tcpByHand === true)
    return verdict(
      "checksum",
      "TCP packets are dropped when checksum offload is used",
      "run agent net check --fix",
    );
  if (pathMtu !== null && pathMtu < terms.mtu) return { state: "mtu", finding: whyTooSmall(pathMtu, terms) };
  if (tcp) return { state: "ok", finding: null };
  return verdict(
    "tcp-silent",
    `a firewall on the peer blocks TCP port ${terms.port}`,
    "use --port to test an allowed port",
  );
}

function whyUnreachable({ refusal, underlay }: PeerFacts, { carrier }: CheckTerms): Problem {
  if (refusal !== null) return { problem: refusal, advice: "run agent net explain to see the route" };
  if (underlay === false)
    return {
      problem: "the host does not respond on its public IP either, to pings or on its client port",
      advice: "check that it is up and connected",
    };
  return {
    problem: "the host responds on its public IP but not over the overlay",
    advice: `check that firewalls allow ${carrier} in both directions`,
  };
}

function whyTooSmall(pathMtu: number, { mtu, overhead }: CheckTerms): Problem {
  const problem = `packets larger than ${pathMtu} bytes are dropped, but the container MTU is ${mtu}`;
  if (overhead === null) return { problem, advice: "lower the MTU of the external interface" };
  return {
    problem,
    advice: `set "MTU": ${pathMtu + overhead} in the Backend configuration, or raise the MTU of the underlying network`,
  };
}
