/** gate.ts for the tables that iptables keeps in nftables. What is written there looks to iptables like its own. */
import { fieldOf } from "../json.ts";
import { type Gate, type GateRepair, type GateRule, type GateState, jumpComment } from "./gate.ts";
import { addRule, type NftCommand, type NftListing, objectsOf, textOf } from "./nft-json.ts";
import type { Family } from "./rules.ts";

/** Listings of the three chains; null for one that does not exist. */
export function readNftGate(listings: {
  readonly base: NftListing;
  readonly docker: NftListing | null;
  readonly own: NftListing | null;
  /** The chains of `calledChains(base)`, by name. */
  readonly called?: ReadonlyMap<string, NftListing>;
}): GateState {
  const [chain = {}] = objectsOf(listings.base, "chain");
  const rejecting = [...(listings.called ?? [])]
    .filter(([, rules]) => rejectsAll(rules))
    .map(([name]) => name);
  return {
    base: gateRules(listings.base, rejecting),
    drops: fieldOf(chain, "policy") === "drop",
    docker: listings.docker && gateRules(listings.docker),
    own: listings.own && gateRules(listings.own),
  };
}

type Part = Readonly<Record<string, unknown>>;

/** The chains that every packet is sent to, as with ufw's `-j ufw-reject-forward`. */
export function calledChains(listing: NftListing): string[] {
  return objectsOf(listing, "rule").flatMap((rule) => {
    const parts = partsOf(rule);
    return parts.length === 1 ? (jumpOf(parts) ?? []) : [];
  });
}

/** True if the chain rejects what it does not accept, so that no packet returns to its caller. */
function rejectsAll(listing: NftListing): boolean {
  const rules = objectsOf(listing, "rule").map(partsOf);
  const end = rules.findIndex((parts) => parts.length === 1 && isDrop(parts[0]!));
  const returns = (part: Part): boolean => "return" in part || "goto" in part;
  return end >= 0 && !rules.slice(0, end).flat().some(returns);
}

/** Matches and verdict of a rule. Counters and comments select no packets. */
function partsOf(rule: object): Part[] {
  const expressions = fieldOf(rule, "expr");
  const parts = (Array.isArray(expressions) ? expressions : []) as Part[];
  return parts.filter((part) => !("counter" in part) && !isXt(part, "comment"));
}

function jumpOf(parts: readonly Part[]): string | null {
  return (parts.at(-1)?.jump as { target?: string } | undefined)?.target ?? null;
}

/** The rules of a listing, in their order. An unconditional jump to one of the `rejecting` chains is final. */
export function gateRules(listing: NftListing, rejecting: readonly string[] = []): GateRule[] {
  return objectsOf(listing, "rule").map((rule) => {
    const parts = partsOf(rule);
    const verdict = parts.at(-1) ?? {};
    const jump = jumpOf(parts);
    const ends = isDrop(verdict) || "accept" in verdict || "return" in verdict || "goto" in verdict;
    return {
      at: Number(fieldOf(rule, "handle")),
      comment: textOf(rule, "comment"),
      jump,
      drops: isDrop(verdict),
      final: parts.length === 1 && (ends || (jump !== null && rejecting.includes(jump))),
    };
  });
}

function isDrop(part: Part): boolean {
  return "drop" in part || "reject" in part || isXt(part, "REJECT");
}

/** iptables' own matches and targets have no form in nft's JSON but their name. */
function isXt(part: Part, name: string): boolean {
  return (part.xt as { name?: string } | undefined)?.name === name;
}

/** The transaction for one repair. */
export function repairNftGate(gate: Gate, family: Family, repair: GateRepair): NftCommand[] {
  const { refill, remove, jump } = repair;
  const table = { family, table: gate.table };
  const own = { chain: { ...table, name: gate.own } };
  return [
    ...remove.map(({ chain, at }) => ({ delete: { rule: { ...table, chain, handle: at } } })),
    ...(refill ? [{ add: own }, { flush: own }] : []),
    ...(refill?.length === 0 ? [{ delete: own }] : []),
    ...(refill ?? []).map((rule) => addRule({ ...table, chain: gate.own }, rule)),
    ...(jump ? [addJump({ ...table, chain: jump.chain }, gate.own, jump.before)] : []),
  ];
}

function addJump(place: object, target: string, before: number | null): NftCommand {
  const expr = [{ counter: null }, { jump: { target } }];
  const rule = { ...place, comment: jumpComment, expr };
  return before === null ? { add: { rule } } : { insert: { rule: { ...rule, handle: before } } };
}
