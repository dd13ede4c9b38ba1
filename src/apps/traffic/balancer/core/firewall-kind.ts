/**
 * Recognizes a host's firewall: an input chain that can drop a packet. The result is for messages, and for the interfaces on which the
 * kernel cannot apply that chain. It never has to say which ports are open.
 */
import { type NftListing, objectsOf, textOf } from "../../../../network/core/firewall/nft-json.ts";
import type { FirewallKind } from "../../../../units/core/report.ts";

interface Chain {
  readonly name: string;
  readonly isInput: boolean;
  readonly drops: boolean;
  /** The targets of its jumps. */
  readonly calls: readonly string[];
}

export interface InputTable {
  readonly family: "ip" | "inet";
  readonly name: string;
}

/** The tables of other programs that see IPv4 packets for this host. `chains` are those on the input hook. */
export function inputTables(chains: NftListing): InputTable[] {
  const tables = new Map<string, InputTable>();
  for (const chain of objectsOf(chains, "chain")) {
    const family = textOf(chain, "family");
    const name = textOf(chain, "table") ?? "";
    if ((family === "ip" || family === "inet") && textOf(chain, "type") === "filter" && !isOwnTable(name))
      tables.set(`${family} ${name}`, { family, name });
  }
  return [...tables.values()];
}

export function isOwnTable(name: string): boolean {
  return /^argosy(-|$)/.test(name);
}

/** `listing` is that of the whole table. */
export function nftFirewall(table: InputTable, listing: NftListing): FirewallKind | null {
  const rules = Map.groupBy(objectsOf(listing, "rule"), (rule) => textOf(rule, "chain"));
  const chains = objectsOf(listing, "chain").map((chain): Chain => {
    const name = textOf(chain, "name") ?? "";
    // Verdicts can be nested in maps.
    const text = JSON.stringify(rules.get(name) ?? []);
    return {
      name,
      isInput: textOf(chain, "hook") === "input",
      drops: textOf(chain, "policy") === "drop" || /"(drop|reject)":|"REJECT"|"xt":null\}\]/.test(text),
      calls: Array.from(text.matchAll(/"target":"([^"]+)"/g), ([, target]) => target!),
    };
  });
  if (table.name === "firewalld") return firewallOf(chains, "firewalld");
  return firewallOf(chains, chains.some(({ name }) => name === "INPUT") ? "iptables" : "nftables");
}

/** `listing` is the output of `iptables -S`. */
export function iptablesFirewall(listing: string): FirewallKind | null {
  const lines = listing.split("\n").filter((line) => line.startsWith("-"));
  const chains = Array.from(
    Map.groupBy(lines, (line) => line.split(" ")[1] ?? ""),
    ([name, own]): Chain => ({
      name,
      isInput: name === "INPUT",
      drops: own.some((line) => /(^-P \S+| -j) (DROP|REJECT)\b/.test(line)),
      calls: own.flatMap((line) => / -[jg] (\S+)/.exec(line)?.[1] ?? []),
    }),
  );
  return firewallOf(chains, "iptables");
}

function firewallOf(chains: readonly Chain[], backend: FirewallKind): FirewallKind | null {
  const byName = new Map(chains.map((chain) => [chain.name, chain]));
  const reached = new Set(chains.filter(({ isInput }) => isInput));
  for (const { calls } of reached)
    for (const name of calls) if (byName.has(name)) reached.add(byName.get(name)!);
  const all = [...reached];
  if (!all.some(({ drops }) => drops)) return null;
  // A disabled ufw leaves its first chains in place, but they call nothing.
  if (all.some(({ name }) => name === "ufw-user-input")) return "ufw";
  return all.some(({ name }) => name === "INPUT_ZONES") ? "firewalld" : backend;
}
