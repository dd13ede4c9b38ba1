/**
 * Our own table of nftables, `inet argosy`, which holds the masquerade rules and those against unencrypted packets and outside connections: whether it is as wanted, and the transaction that makes it so. It
 * is always replaced whole, so that rules of a network that changed never stand beside the new ones.
 *
 * There is no forward chain in it: an `accept` there would be without effect, since packets then still meet every other table. Those who drop
 * are spoken to in their own chain (gate.ts).
 */
import { fieldOf } from "../json.ts";
import { addRule, commentsOf, type NftCommand, type NftListing, objectsOf } from "./nft-json.ts";
import type { Rule, Ruleset } from "./rules.ts";

export const ownTable = { family: "inet", name: "argosy" } as const;

export type OwnRules = Pick<Ruleset, "masquerade" | "plaintext" | "ingress">;

interface OwnChain {
  readonly name: string;
  readonly hook: Readonly<Record<string, string | number>>;
  readonly rules: readonly Rule[];
}

/** The chains that have rules. Priority 100 is nftables' name `srcnat`, and -150 is `mangle`. */
function chainsOf({ masquerade, plaintext, ingress = [] }: OwnRules): OwnChain[] {
  const on = (type: string, hook: string, prio: number): OwnChain["hook"] => ({
    type,
    hook,
    prio,
    policy: "accept",
  });
  return [
    { name: "postrouting", hook: on("nat", "postrouting", 100), rules: masquerade },
    { name: "plaintext_in", hook: on("filter", "prerouting", -150), rules: plaintext?.inbound ?? [] },
    { name: "plaintext_out", hook: on("filter", "postrouting", -150), rules: plaintext?.outbound ?? [] },
    { name: "ingress_filter", hook: on("filter", "prerouting", -150), rules: ingress },
  ].filter(({ rules }) => rules.length > 0);
}

/** Whether a listing of the table (null: there is none) holds these rules and nothing else. */
export function ownTableFits(listing: NftListing | null, own: OwnRules): boolean {
  const wanted = chainsOf(own);
  if (listing === null || wanted.length === 0) return listing === null && wanted.length === 0;
  const [table] = objectsOf(listing, "table");
  const chains = objectsOf(listing, "chain");
  const isPresent = ({ name, hook, rules }: OwnChain): boolean => {
    const chain = chains.find((each) => fieldOf(each, "name") === name) ?? {};
    const comments = commentsOf(listing, name);
    return (
      Object.entries(hook).every(([field, value]) => fieldOf(chain, field) === value) &&
      comments.length === rules.length &&
      rules.every((rule, at) => rule.comment === comments[at])
    );
  };
  return (
    table !== undefined &&
    // By a flag a table sleeps with all its rules in place.
    fieldOf(table, "flags") === undefined &&
    chains.length === wanted.length &&
    wanted.every(isPresent)
  );
}

/** Makes the table hold these rules; without rules there is no table. Works whatever is there. */
export function replaceOwnTable(own: OwnRules): NftCommand[] {
  const table = { table: ownTable };
  // Deleting fails where there is nothing, adding does not fail where there is something.
  const gone = [{ add: table }, { delete: table }];
  const chains = chainsOf(own);
  if (chains.length === 0) return gone;
  const where = { family: ownTable.family, table: ownTable.name };
  return [
    ...gone,
    { add: table },
    ...chains.flatMap(({ name, hook, rules }) => [
      { add: { chain: { ...where, name, ...hook } } },
      ...rules.map((rule) => addRule({ ...where, chain: name }, rule)),
    ]),
  ];
}
