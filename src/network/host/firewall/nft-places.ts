/** The overlay's rules in nftables: the masquerade in our own table, and the way through FORWARD where iptables has one. */
import { dockerChain, forwardGate, type Gate, repairGate, rulesAt } from "../../core/firewall/gate.ts";
import { calledChains, readNftGate, repairNftGate } from "../../core/firewall/nft-gate.ts";
import { commentsOf, type NftListing } from "../../core/firewall/nft-json.ts";
import { type OwnRules, ownTable, ownTableFits, replaceOwnTable } from "../../core/firewall/own-table.ts";
import { withoutReversePath, withoutRouteLookups } from "../../core/firewall/plaintext.ts";
import { type Family, type Ruleset, rulesFor } from "../../core/firewall/rules.ts";
import { NftError } from "../nft/errors.ts";
import type { Nft } from "../nft/nft.ts";
import type { RulePlace } from "./rule-place.ts";

/** Our table. */
export function nftMasquerade(nft: Nft): RulePlace {
  const keep = async (rules: OwnRules): Promise<boolean> => {
    if (ownTableFits(await listOwnTable(nft), rules)) return false;
    await nft.apply(
      `set masquerade${rules.plaintext ? " and encryption" : ""} rules`,
      replaceOwnTable(rules),
    );
    return true;
  };
  const keepMasquerade = async ({ masquerade, plaintext, ingress = [] }: Ruleset): Promise<boolean> => {
    try {
      return await keep({
        masquerade,
        ...(plaintext && { plaintext: withoutReversePath(plaintext) }),
        ingress: withoutRouteLookups(ingress),
      });
    } catch (error) {
      if (!(error instanceof NftError)) throw error;
      // Drop rules that are in force are never given up for masquerading.
      const listing = (await listOwnTable(nft)) ?? [];
      if (["plaintext_out", "ingress_filter"].some((chain) => commentsOf(listing, chain).length > 0))
        throw error;
      return keep({ masquerade });
    }
  };
  return { name: "masquerade", keep, fallback: { name: "masquerade", keep: keepMasquerade } };
}

/** A table that cannot even be listed is none of our making. */
async function listOwnTable(nft: Nft): ReturnType<Nft["listTable"]> {
  try {
    return await nft.listTable(ownTable.family, ownTable.name);
  } catch (error) {
    if (error instanceof NftError && error.code === "nft.malformed") return [];
    throw error;
  }
}

/** A chain of iptables' in one family, if there is one: most hosts have FORWARD from Docker or ufw. */
export function nftGate(nft: Nft, family: Family, gate: Gate): RulePlace {
  const list = (chain: string): ReturnType<Nft["listChain"]> => nft.listChain(family, gate.table, chain);
  const name = `${family} ${gate.table} ${gate.base}`;
  return {
    name,
    async keep(rules) {
      const base = await list(gate.base);
      if (base === null) return false;
      const docker = gate === forwardGate ? await list(dockerChain) : null;
      const called = new Map<string, NftListing>();
      // The jump rule goes into Docker's chain where there is one, whatever the others do.
      for (const chain of gate === forwardGate && docker === null ? calledChains(base) : [])
        if (chain !== gate.own) called.set(chain, (await list(chain)) ?? []);
      const state = readNftGate({ base, docker, called, own: await list(gate.own) });
      const repair = repairGate(gate, state, rulesFor(family, rulesAt(gate, rules)));
      if (repair === null) return false;
      await nft.apply(`allow overlay traffic in ${name}`, repairNftGate(gate, family, repair));
      return true;
    },
  };
}
