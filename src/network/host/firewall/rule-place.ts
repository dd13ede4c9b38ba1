/** One place of the host's firewall where rules of ours stand. Each is looked at and mended by itself. */
import type { Ruleset } from "../../core/firewall/rules.ts";

export interface RulePlace {
  /** For the log. */
  readonly name: string;
  /** Resolves with whether something had to be mended. Throws an operating error. */
  keep(rules: Ruleset): Promise<boolean>;
  /** Set where masquerading and the rules against unencrypted packets share a transaction: installs what it can after `keep` failed. */
  readonly fallback?: RulePlace;
}
