/** Rules and gates as iptables' text: what `iptables -S` lists, and what `iptables-restore --noflush` carries out at once. */
import {
  dockerChain,
  type Gate,
  type GateRepair,
  type GateRule,
  type GateState,
  jumpComment,
} from "./gate.ts";
import { foreignMark, type Rule, type Side } from "./rules.ts";

/** Reads a gate out of the listing of its whole table. */
export function readIptablesGate(gate: Gate, listing: string): GateState {
  const lines = listing.split("\n");
  const chain = (name: string): GateRule[] | null =>
    lines.includes(`-N ${name}`) ? gateRules(lines, name) : null;
  return {
    base: gateRules(lines, gate.base),
    drops: lines.includes(`-P ${gate.base} DROP`),
    docker: gate.table === "filter" ? chain(dockerChain) : null,
    own: chain(gate.own),
  };
}

/** What each rule of a chain says, in the words that also delete it. */
function rulesIn(lines: readonly string[], chain: string): string[] {
  const start = `-A ${chain} `;
  return lines.filter((line) => line.startsWith(start)).map((line) => line.slice(start.length));
}

function gateRules(lines: readonly string[], chain: string): GateRule[] {
  return rulesIn(lines, chain).map((rule, index) => {
    const comment = /--comment (?:"([^"]*)"|(\S+))/.exec(rule);
    const rest = withoutComment(rule);
    const called = /^-j (\S+)$/.exec(rest)?.[1];
    return {
      at: index + 1,
      comment: comment?.[1] ?? comment?.[2] ?? null,
      jump: /(?:^| )-[jg] (\S+)/.exec(rest)?.[1] ?? null,
      drops: /(?:^| )-j (DROP|REJECT)\b/.test(rest),
      final:
        /^-(g |j (ACCEPT|DROP|REJECT|RETURN)( |$))/.test(rest) ||
        (called !== undefined && rejectsAll(lines, called)),
    };
  });
}

function withoutComment(rule: string): string {
  return rule.replace(/-m comment --comment (?:"(?:[^"\\]|\\.)*"|\S+) /g, "");
}

/** True if the chain rejects what it does not accept, so that no packet returns to its caller. */
function rejectsAll(lines: readonly string[], chain: string): boolean {
  const rules = rulesIn(lines, chain).map(withoutComment);
  const end = rules.findIndex((rule) => /^-j (DROP|REJECT)( |$)/.test(rule));
  return end >= 0 && !rules.slice(0, end).some((rule) => /(^| )-(j RETURN$|g )/.test(rule));
}

/**
 * The input of `iptables-restore --noflush` for one repair of what `listing` shows: all of it happens, or nothing. Rules are deleted by what they
 * say: Docker may have changed the chain since, and a number would then be that of somebody else's rule.
 */
export function repairIptablesGate(
  gate: Gate,
  { refill, remove, jump }: GateRepair,
  listing: string,
): string {
  const present = listing.split("\n");
  const lines = [
    `*${gate.table}`,
    // Makes the chain, or empties it.
    ...(refill ? [`:${gate.own} - [0:0]`] : []),
    ...remove.map(({ chain, at }) => `-D ${chain} ${rulesIn(present, chain)[at - 1]}`),
    ...(refill ?? []).map((rule) => `-A ${gate.own} ${ruleText(rule)}`),
    ...(refill?.length === 0 ? [`-X ${gate.own}`] : []),
    ...(jump ? [`${jumpStart(jump)} -m comment --comment "${jumpComment}" -j ${gate.own}`] : []),
    "COMMIT",
  ];
  return `${lines.join("\n")}\n`;
}

function jumpStart({ chain, before }: { chain: string; before: number | null }): string {
  return before === null ? `-A ${chain}` : `-I ${chain} ${before}`;
}

const targets = {
  return: "RETURN",
  accept: "ACCEPT",
  drop: "DROP",
  masquerade: "MASQUERADE",
  "masquerade-random": "MASQUERADE --random-fully",
} as const;

function ruleText(rule: Rule): string {
  const { comment, source, destination, marked, verdict } = rule;
  const mark = `0x${foreignMark.toString(16)}`;
  return [
    ...(source ? [sideText("-s", source)] : []),
    ...(destination ? [sideText("-d", destination)] : []),
    ...(rule.input ? [`-i ${rule.input}`] : []),
    ...(rule.output ? [`-o ${rule.output}`] : []),
    ...(rule.icmpv6 ? ["-p 58"] : []),
    ...(rule.udpPort ? [`-p udp -m udp --dport ${rule.udpPort}`] : []),
    ...(rule.reversePath ? ["-m rpfilter"] : []),
    ...(rule.toLocal ? ["-m addrtype --dst-type LOCAL"] : []),
    ...(rule.established ? ["-m conntrack --ctstate RELATED,ESTABLISHED"] : []),
    ...(marked ? [`-m mark --mark ${mark}/${mark}`] : []),
    `-m comment --comment "${comment}"`,
    `-j ${targets[verdict]}`,
  ].join(" ");
}

function sideText(flag: string, { prefix, inside }: Side): string {
  return `${inside ? "" : "! "}${flag} ${prefix}`;
}
