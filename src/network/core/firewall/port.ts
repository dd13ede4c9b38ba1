/** The host's firewall as the network needs it; network/host/firewall implements it with nftables or iptables. */
import type { Ruleset } from "./rules.ts";

/** What came of one look at the firewall. */
export interface FirewallVerdict {
  /** The names of the rules and settings that were repaired, for the log. */
  readonly repaired: readonly string[];
  /** What could not be put right; the rest was done all the same. */
  readonly problem: string | null;
  /** What somebody else's firewall may keep from getting through, in one line. */
  readonly obstacle: string | null;
  /** Whether the rules of the masquerade are in force; null if that could not be found out. */
  readonly masquerades: boolean | null;
  /** Why the rules against unencrypted packets could not be installed. */
  readonly plaintextProblem?: string | undefined;
}

export interface FirewallPort {
  /** Compares, and makes what differs as these rules say. Rules of others stay. */
  keep(rules: Ruleset): Promise<FirewallVerdict>;
  /** Calls back, some milliseconds later and once for a burst, when something that concerns us may have changed. */
  onChange(changed: () => void): { close(): void };
  /** How often to look although nothing called, in milliseconds: not every kind of firewall tells of changes. */
  readonly checkMs: number;
}
