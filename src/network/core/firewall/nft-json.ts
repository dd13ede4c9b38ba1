/** Rules as nft's JSON (libnftables-json(5)), and what is read of its listings. */
import { isObject } from "../../../base/json.ts";
import { fieldOf } from "../json.ts";
import { type Family, familyOf, foreignMark, type Rule, type Side } from "./rules.ts";

/** One command of a transaction. */
export type NftCommand = Readonly<Record<string, object>>;
/** A listing: objects such as `{ chain: ... }` and `{ rule: ... }`. */
export type NftListing = readonly Readonly<Record<string, unknown>>[];

/** Where a rule belongs. */
export interface ChainPlace {
  readonly family: Family | "inet";
  readonly table: string;
  readonly chain: string;
}

export function addRule(place: ChainPlace, rule: Rule): NftCommand {
  return { add: { rule: { ...place, comment: rule.comment, expr: expressionOf(rule) } } };
}

function expressionOf(rule: Rule): object[] {
  const mark = { "&": [meta("mark"), foreignMark] };
  return [
    ...(rule.udpPort ? [match({ payload: { protocol: "udp", field: "dport" } }, rule.udpPort)] : []),
    ...(rule.udpPort && rule.family ? [match(meta("nfproto"), rule.family === "ip" ? "ipv4" : "ipv6")] : []),
    ...(rule.marked ? [match(mark, foreignMark)] : []),
    ...(rule.source ? [matchSide("saddr", rule.source)] : []),
    ...(rule.senders
      ? [match({ payload: { protocol: rule.family, field: "saddr" } }, { set: rule.senders })]
      : []),
    ...(rule.destination ? [matchSide("daddr", rule.destination)] : []),
    ...(rule.input ? [match(meta("iifname"), rule.input)] : []),
    ...(rule.output ? [match(meta("oifname"), rule.output)] : []),
    ...(rule.icmpv6 ? [match(meta("l4proto"), 58)] : []),
    ...(rule.reversePath ? [match({ fib: { result: "oif", flags: ["saddr", "iif"] } }, true)] : []),
    ...(rule.toLocal ? [match({ fib: { result: "type", flags: ["daddr"] } }, "local")] : []),
    ...(rule.established ? [match({ ct: { key: "state" } }, ["established", "related"], "in")] : []),
    verdictOf(rule),
  ];
}

export function match(left: object, right: unknown, op = "=="): object {
  return { match: { op, left, right } };
}

export function meta(key: string): object {
  return { meta: { key } };
}

export function prefixValue(prefix: string): object {
  const [addr, len] = prefix.split("/");
  return { prefix: { addr, len: Number(len) } };
}

function matchSide(field: "saddr" | "daddr", { prefix, inside }: Side): object {
  const left = { payload: { protocol: familyOf(prefix), field } };
  return match(left, prefixValue(prefix), inside ? "==" : "!=");
}

function verdictOf({ verdict }: Rule): object {
  return verdict === "masquerade-random" ? { masquerade: { flags: "fully-random" } } : { [verdict]: null };
}

/** The objects of one kind in a listing: tables, chains, rules. */
export function objectsOf(listing: NftListing, kind: "table" | "chain" | "rule"): object[] {
  return listing.map((entry) => entry[kind]).filter(isObject);
}

/** Comments of a chain's rules in their order; null for a rule without one. */
export function commentsOf(listing: NftListing, chain: string): (string | null)[] {
  return objectsOf(listing, "rule")
    .filter((rule) => fieldOf(rule, "chain") === chain)
    .map((rule) => textOf(rule, "comment"));
}

export function textOf(object: object, name: string): string | null {
  const value = fieldOf(object, name);
  return typeof value === "string" ? value : null;
}
