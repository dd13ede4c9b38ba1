/** Rules as nft's JSON (libnftables-json(5)), and what is read of its listings. */
import { assertNever } from "../../../base/assert.ts";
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

const established = {
  match: { op: "in", left: { ct: { key: "state" } }, right: ["established", "related"] },
};

function expressionOf(rule: Rule): object[] {
  const mark = { "&": [{ meta: { key: "mark" } }, foreignMark] };
  return [
    ...(rule.marked ? [{ match: { op: "==", left: mark, right: foreignMark } }] : []),
    ...(rule.source ? [matchSide("saddr", rule.source)] : []),
    ...(rule.destination ? [matchSide("daddr", rule.destination)] : []),
    ...(rule.input ? [equals({ meta: { key: "iifname" } }, rule.input)] : []),
    ...(rule.output ? [equals({ meta: { key: "oifname" } }, rule.output)] : []),
    ...(rule.icmpv6 ? [equals({ meta: { key: "l4proto" } }, 58)] : []),
    ...(rule.reversePath ? [equals({ fib: { result: "oif", flags: ["saddr", "iif"] } }, true)] : []),
    ...(rule.toLocal ? [equals({ fib: { result: "type", flags: ["daddr"] } }, "local")] : []),
    ...(rule.established ? [established] : []),
    verdictOf(rule),
  ];
}

function equals(left: object, right: unknown): object {
  return { match: { op: "==", left, right } };
}

function matchSide(field: "saddr" | "daddr", { prefix, inside }: Side): object {
  const [addr = "", length] = prefix.split("/");
  const left = { payload: { protocol: familyOf(prefix), field } };
  return { match: { op: inside ? "==" : "!=", left, right: { prefix: { addr, len: Number(length) } } } };
}

function verdictOf({ verdict }: Rule): object {
  switch (verdict) {
    case "return":
      return { return: null };
    case "accept":
      return { accept: null };
    case "drop":
      return { drop: null };
    case "masquerade":
      return { masquerade: null };
    case "masquerade-random":
      return { masquerade: { flags: "fully-random" } };
    default:
      return assertNever(verdict);
  }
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
