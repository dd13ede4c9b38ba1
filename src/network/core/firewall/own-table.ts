/**
 * Our own table of nftables, `inet argosy`, which holds the masquerade rules: whether it is as wanted, and the transaction that makes it so. It
 * is always replaced whole, so that rules of a network that changed never stand beside the new ones.
 *
 * There is no forward chain in it: an `accept` there would be without effect, since packets then still meet every other table. Those who drop
 * are spoken to in their own chain (gate.ts).
 */
import { fieldOf } from "../json.ts";
import {
  addRule,
  type ChainPlace,
  commentsOf,
  type NftCommand,
  type NftListing,
  objectsOf,
} from "./nft-json.ts";
import type { Rule } from "./rules.ts";

export const ownTable = { family: "inet", name: "argosy" } as const;

const place: ChainPlace = { family: "inet", table: "argosy", chain: "postrouting" };
/** Priority 100 is nftables' name `srcnat`. */
const hook = { type: "nat", hook: "postrouting", prio: 100, policy: "accept" } as const;

/** Whether a listing of the table (null: there is none) holds these rules and nothing else. */
export function ownTableFits(listing: NftListing | null, rules: readonly Rule[]): boolean {
  if (listing === null || rules.length === 0) return listing === null && rules.length === 0;
  const [table] = objectsOf(listing, "table");
  const chains = objectsOf(listing, "chain");
  const [chain = {}] = chains;
  const comments = commentsOf(listing, place.chain);
  return (
    table !== undefined &&
    // By a flag a table sleeps with all its rules in place.
    fieldOf(table, "flags") === undefined &&
    chains.length === 1 &&
    fieldOf(chain, "name") === place.chain &&
    Object.entries(hook).every(([name, value]) => fieldOf(chain, name) === value) &&
    comments.length === rules.length &&
    rules.every((rule, at) => rule.comment === comments[at])
  );
}

/** Makes the table hold these rules; without rules there is no table. Works whatever is there. */
export function replaceOwnTable(rules: readonly Rule[]): NftCommand[] {
  const table = { table: ownTable };
  // Deleting fails where there is nothing, adding does not fail where there is something.
  const gone = [{ add: table }, { delete: table }];
  if (rules.length === 0) return gone;
  const { chain: name, ...where } = place;
  return [
    ...gone,
    { add: table },
    { add: { chain: { ...where, name, ...hook } } },
    ...rules.map((rule) => addRule(place, rule)),
  ];
}
