import { release } from "node:os";
import type { Commands } from "../../../host/command/commands.ts";
import { readOrEmpty } from "../../../host/read-file.ts";
import {
  directGate,
  forwardGate,
  type Gate,
  ingressGate,
  masqueradeGate,
  plaintextGates,
} from "../../core/firewall/gate.ts";
import type { Family } from "../../core/firewall/rules.ts";
import type { Nft } from "../nft/nft.ts";
import { iptablesGate } from "./iptables-place.ts";
import { nftGate, nftMasquerade } from "./nft-places.ts";
import type { RulePlace } from "./rule-place.ts";

const families = ["ip", "ip6"] as const;
/** Where others drop what we need. */
const gates = [forwardGate, directGate];

interface Tools {
  readonly commands: Commands;
  readonly nft: Nft;
}

/** Where the masquerade stands. Without any program this is nftables, whose error then says what to install. */
export function masqueradePlaces(tools: Tools): RulePlace[] {
  return usesNft(tools.commands) ? [nftMasquerade(tools.nft)] : iptablesPlaces(tools, [masqueradeGate]);
}

/** The iptables chains of these gates. With nftables there are none: the masquerade's table holds their rules. */
export function iptablesPlaces({ commands }: Tools, wanted: readonly Gate[]): RulePlace[] {
  if (usesNft(commands)) return [];
  return families.flatMap((family) =>
    wanted.map((gate) => iptablesGate(commands, { family, variant: "" }, gate)),
  );
}

/** Where the masquerade stood while there was only iptables. Nothing belongs there once nftables has it. */
export function formerPlaces({ commands, nft }: Tools): RulePlace[] {
  if (!usesNft(commands)) return [];
  const places = [masqueradeGate, ingressGate, ...plaintextGates].flatMap((gate) => {
    const legacy = commands.find("iptables-legacy") === null ? [] : families.filter(hasLegacy(gate.table));
    return [
      ...(commands.find("nft") === null ? [] : families.map((family) => nftGate(nft, family, gate))),
      ...legacy.map((family) => iptablesGate(commands, { family, variant: "-legacy" }, gate)),
    ];
  });
  return places.map(({ name, keep }) => ({
    name,
    keep: (rules) =>
      keep({ ...rules, masquerade: [], ingress: [], plaintext: { inbound: [], outbound: [] } }),
  }));
}

/** What lets packets pass that others would drop. */
export function forwardPlaces({ commands, nft }: Tools): RulePlace[] {
  const own = families.flatMap((family) =>
    gates.map((gate) =>
      usesNft(commands) ? nftGate(nft, family, gate) : iptablesGate(commands, { family, variant: "" }, gate),
    ),
  );
  return [...((commands.find("nft") ?? commands.find("iptables")) ? own : []), ...legacyPlaces(commands)];
}

/** Whether somebody's rules are where the kernel tells nobody of changes. */
export function isSilent(commands: Commands): boolean {
  return !usesNft(commands) || families.some((family) => gates.some(({ table }) => hasLegacy(table)(family)));
}

/** iptables' older tables exist beside nftables, which does not show them. */
function legacyPlaces(commands: Commands): RulePlace[] {
  if (commands.find("iptables-legacy") === null) return [];
  return gates.flatMap((gate) =>
    families
      .filter(hasLegacy(gate.table))
      .map((family) => iptablesGate(commands, { family, variant: "-legacy" }, gate)),
  );
}

export function hasLegacy(table: string): (family: Family) => boolean {
  return (family) => legacyTables(family).includes(table);
}

function legacyTables(family: Family): string[] {
  return readOrEmpty(`/proc/net/${family}_tables_names`)
    .split("\n")
    .filter((name) => name !== "");
}

/** Tables for both families can masquerade since Linux 5.2. */
function usesNft(commands: Commands): boolean {
  if (commands.find("iptables") === null) return true;
  const [major = 0, minor = 0] = release().split(".").map(Number);
  return commands.find("nft") !== null && (major > 5 || (major === 5 && minor >= 2));
}
