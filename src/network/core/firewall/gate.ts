/**
 * The way through iptables' chains. Docker, ufw and others let FORWARD drop what they do not know, and no other table can overrule that, so our
 * packets are accepted there: in a chain of our own, and one jump to it. The jump stands behind the rules that others wrote with intent, but in
 * front of a last rule that ends everything.
 *
 *     FORWARD          DOCKER-USER        ARGOSY-FORWARD
 *     -j DOCKER-USER   (the operator's)   -s 10.5.0.0/16 -j ACCEPT
 *     -j DOCKER-...    -j ARGOSY-FORWARD  -d 10.5.0.0/16 -j ACCEPT
 *     policy DROP      -j RETURN
 *
 * Since version 28 Docker also drops what comes from other hosts straight to a container, in the table `raw` and so before all this. There our jump
 * stands in front of the first such rule. Where there is no nftables, the masquerade has a chain of this kind, too.
 */
import { hostPrefix } from "../address.ts";
import { type Rule, type Ruleset, within } from "./rules.ts";

/** A chain of the kernel's, and ours behind it. */
export interface Gate {
  readonly table: "filter" | "raw" | "nat" | "mangle";
  readonly base: string;
  readonly own: string;
}

export const forwardGate: Gate = { table: "filter", base: "FORWARD", own: "ARGOSY-FORWARD" };
export const directGate: Gate = { table: "raw", base: "PREROUTING", own: "ARGOSY-PREROUTING" };
export const masqueradeGate: Gate = { table: "nat", base: "POSTROUTING", own: "ARGOSY-POSTROUTING" };
/** For `Ruleset.plaintext` on hosts without nftables. */
export const plaintextGates: readonly Gate[] = [
  { table: "mangle", base: "PREROUTING", own: "ARGOSY-PLAINTEXT-IN" },
  { table: "mangle", base: "POSTROUTING", own: "ARGOSY-PLAINTEXT-OUT" },
];
/** For `Ruleset.ingress` on hosts without nftables. */
export const ingressGate: Gate = { table: "mangle", base: "PREROUTING", own: "ARGOSY-INGRESS" };

/** The rules that belong behind a gate. */
export function rulesAt(
  { table, base, own }: Gate,
  { forward, direct, masquerade, plaintext, ingress = [] }: Ruleset,
): readonly Rule[] {
  if (own === ingressGate.own) return ingress.flatMap(perSender);
  if (table === "mangle") return plaintext?.[base === "PREROUTING" ? "inbound" : "outbound"] ?? [];
  return { filter: forward, raw: direct, nat: masquerade }[table];
}

/** iptables has no sets. */
function perSender({ senders, ...rule }: Rule): Rule[] {
  if (!senders) return [rule];
  return senders.map((address) => ({
    ...rule,
    comment: `${rule.comment} ${address}`,
    source: within(hostPrefix(address)),
  }));
}

/** What the jump is called. */
export const jumpComment = "argosy: the overlay";
/** Where operators put rules that Docker is to respect; Docker's own drops come later. */
export const dockerChain = "DOCKER-USER";

/** A rule as far as it matters here. */
export interface GateRule {
  /** How the tool addresses it: nftables' handle, or iptables' number. */
  readonly at: number;
  readonly comment: string | null;
  readonly jump: string | null;
  /** Whether it drops packets: some, or all that come to it. */
  readonly drops: boolean;
  /** Whether no packet gets past it. */
  readonly final: boolean;
}

/** What there is around a gate. Chains that do not exist are null. */
export interface GateState {
  readonly base: readonly GateRule[];
  /** Whether the base chain drops by its policy. */
  readonly drops: boolean;
  readonly docker: readonly GateRule[] | null;
  readonly own: readonly GateRule[] | null;
}

export interface GateRepair {
  /** What our chain has to hold from now on; without rules it goes. Null: it is as it should be. */
  readonly refill: readonly Rule[] | null;
  /** Jumps to our chain that have to go. */
  readonly remove: readonly { readonly chain: string; readonly at: number }[];
  /** A jump that has to be made, in front of a rule or at the end. */
  readonly jump: { readonly chain: string; readonly before: number | null } | null;
}

/** What is to be done so that these rules count; null if nothing. */
export function repairGate(gate: Gate, state: GateState, rules: readonly Rule[]): GateRepair | null {
  const wanted = isNeeded(gate, state) ? rules : [];
  const isJump = (rule: GateRule): boolean => rule.jump === gate.own;
  // A chain that nothing leads to any more, as after `iptables -F`, is of no use.
  const isGuarded = state.docker !== null && state.base.some((rule) => rule.jump === dockerChain);
  const home = isGuarded
    ? { chain: dockerChain, rules: state.docker ?? [] }
    : { chain: gate.base, rules: state.base };
  const last = home.rules.findIndex((rule) => (gate === directGate ? rule.drops : rule.final));
  const reached = last === -1 ? home.rules : home.rules.slice(0, last);
  const kept = wanted.length > 0 ? reached.find(isJump) : undefined;
  const everywhere = [
    ...state.base.map((rule) => ({ chain: gate.base, rule })),
    ...(state.docker ?? []).map((rule) => ({ chain: dockerChain, rule })),
  ];
  const remove = everywhere
    .filter(({ rule }) => isJump(rule) && rule !== kept)
    .map(({ chain, rule }) => ({ chain, at: rule.at }));
  // Rules that drop go first, ahead of any rule that accepts.
  const before = home.rules[gate.table === "mangle" ? 0 : last]?.at ?? null;
  const jump = wanted.length > 0 && !kept ? { chain: home.chain, before } : null;
  const isFilled = holds(state.own, wanted);
  if (isFilled && remove.length === 0 && !jump) return null;
  return { refill: isFilled ? null : wanted, remove, jump };
}

/** Where nothing drops, as in an empty FORWARD chain that accepts, no exception is needed, and the chain stays as it is. */
function isNeeded(gate: Gate, { base, drops, docker }: GateState): boolean {
  if (gate === masqueradeGate || gate.table === "mangle") return true;
  if (gate === directGate) return drops || base.some((rule) => rule.drops);
  return drops || docker !== null || base.some((rule) => rule.jump !== gate.own);
}

function holds(own: readonly GateRule[] | null, wanted: readonly Rule[]): boolean {
  if (wanted.length === 0) return own === null;
  return own?.length === wanted.length && wanted.every((rule, at) => rule.comment === own[at]?.comment);
}
