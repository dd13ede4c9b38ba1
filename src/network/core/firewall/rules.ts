/**
 * What the firewall has to do for the overlay (flannel.md 4.8), in words that nftables and iptables share. A container's packets to the outside
 * get this host's address, or no answer would find back; packets from the outside to a container of another host do, too, or the answer would
 * leave there by another way. Between containers, and into our own subnet, everybody sees who really speaks.
 */

/** One network of one family: canonical text such as `10.5.0.0/16`, and this host's part of it. */
export interface OverlayNetwork {
  readonly network: string;
  readonly subnet: string;
}

export interface FirewallOptions {
  /** Whether packets that leave or enter the overlay get this host's address. */
  readonly masquerade: boolean;
  /** Whether their new source ports are chosen at random, so that two connections made at once do not collide. */
  readonly randomPorts: boolean;
  /** Whether packets of the overlay pass iptables' FORWARD chain. */
  readonly forward: boolean;
  /** Whether the kernel is told to pass on packets at all: `ip_forward`. */
  readonly forwarding: boolean;
  /** Whether packets to addresses of this host's subnet that nobody has go nowhere, instead of out by the default route and back. */
  readonly deadEnds: boolean;
}

/** What makes containers reach the outside and each other on a host where nothing was prepared. */

export type Family = "ip" | "ip6";

/** A side of a packet: inside `prefix`, or outside it. */
export interface Side {
  readonly prefix: string;
  readonly inside: boolean;
}

export interface Rule {
  /** Tells what the rule is for, and everything in it that can differ: a rule with this comment is this rule. */
  readonly comment: string;
  /** Null: both. */
  readonly family: Family | null;
  readonly source: Side | null;
  readonly destination: Side | null;
  /** Only packets that Kubernetes marked for its own masquerade; a second one breaks checksums (flannel.md 4.1). */
  readonly marked: boolean;
  /** Only packets that arrive on, or leave by, the interface of this name. */
  readonly input?: string;
  readonly output?: string;
  /** Only packets that arrive on the interface by which their source address is routed. */
  readonly reversePath?: true;
  readonly icmpv6?: true;
  /** Only packets of a connection that conntrack has seen in both directions, and ICMP errors about one. */
  readonly established?: true;
  /** Only packets for an address of this host. */
  readonly toLocal?: true;
  /** Only UDP packets for this port. */
  readonly udpPort?: number;
  /** Only packets from one of these addresses, which are of the rule's family. Never empty. */
  readonly senders?: readonly string[];
  readonly verdict: "return" | "accept" | "drop" | "masquerade" | "masquerade-random";
}

/** What is wanted of the host. Rules are in their order; the first that fits counts. */
export interface Ruleset {
  readonly masquerade: readonly Rule[];
  readonly forward: readonly Rule[];
  /** Packets that arrive from other hosts of the overlay for a container here, where Docker guards its containers from these. */
  readonly direct: readonly Rule[];
  /** Families that the kernel passes on between interfaces. */
  readonly forwarding: readonly Family[];
  /** Subnets that get a route to nowhere, which counts while there is no other. */
  readonly deadEnds: readonly string[];
  /** Drops the unencrypted packets of encrypted networks. Absent if there is no such network. */
  readonly plaintext?: PlaintextRules;
  /** Drops new connections to overlay addresses from outside the cluster, before address translation. Absent unless the cluster is secured. */
  readonly ingress?: readonly Rule[];
}

/** Both lists see packets before address translation in their hook. */
export interface PlaintextRules {
  readonly inbound: readonly Rule[];
  readonly outbound: readonly Rule[];
}

/** Kubernetes' mark: value and mask. */
export const foreignMark = 0x4000;

const multicast: Readonly<Record<Family, string>> = { ip: "224.0.0.0/4", ip6: "ff00::/8" };

export function familyOf(prefix: string): Family {
  return prefix.includes(":") ? "ip6" : "ip";
}

/** Those that concern one family: none if it has no network. */
export function rulesFor(family: Family, rules: readonly Rule[]): readonly Rule[] {
  if (!rules.some((rule) => rule.family === family)) return [];
  return rules.filter((rule) => rule.family === null || rule.family === family);
}

/** The rules for all networks of this host. What one network spares, no other rewrites: exceptions come first. */
export function desiredRules(networks: readonly OverlayNetwork[], options: FirewallOptions): Ruleset {
  const { masquerade, randomPorts, forward, forwarding, deadEnds } = options;
  const nat = masquerade && networks.length > 0;
  return {
    masquerade: nat
      ? [marked, ...networks.flatMap(spared), ...networks.flatMap((one) => rewritten(one, randomPorts))]
      : [],
    forward: forward ? networks.flatMap(accepted) : [],
    direct: forward ? networks.map(arriving) : [],
    forwarding: forwarding ? [...new Set(networks.map(({ network }) => familyOf(network)))] : [],
    deadEnds: deadEnds ? networks.map(({ subnet }) => subnet) : [],
  };
}

const marked = rule("masqueraded by Kubernetes", { marked: true }, "return");

export function rule(comment: string, match: Partial<Rule>, verdict: Rule["verdict"]): Rule {
  const side = match.source ?? match.destination;
  const family = side ? familyOf(side.prefix) : null;
  const any = { source: null, destination: null, marked: false };
  return { comment: `argosy: ${comment}`, family, ...any, ...match, verdict };
}

export const within = (prefix: string): Side => ({ prefix, inside: true });
const outside = (prefix: string): Side => ({ prefix, inside: false });

function spared({ network, subnet }: OverlayNetwork): Rule[] {
  return [
    rule(
      `from ${subnet} into ${network}`,
      { source: within(subnet), destination: within(network) },
      "return",
    ),
    rule(`into ${subnet}`, { destination: within(subnet) }, "return"),
  ];
}

function rewritten({ network }: OverlayNetwork, random: boolean): Rule[] {
  const verdict = random ? "masquerade-random" : "masquerade";
  const ports = random ? ", random ports" : "";
  return [
    rule(
      `from ${network} to the outside${ports}`,
      { source: within(network), destination: outside(multicast[familyOf(network)]) },
      verdict,
    ),
    rule(
      `from the outside into ${network}${ports}`,
      { source: outside(network), destination: within(network) },
      verdict,
    ),
  ];
}

function accepted({ network }: OverlayNetwork): Rule[] {
  return [
    rule(`from ${network}`, { source: within(network) }, "accept"),
    rule(`to ${network}`, { destination: within(network) }, "accept"),
  ];
}

function arriving({ network, subnet }: OverlayNetwork): Rule {
  return rule(
    `from ${network} into ${subnet}`,
    { source: within(network), destination: within(subnet) },
    "accept",
  );
}
