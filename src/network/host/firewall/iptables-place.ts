/** The overlay's rules in iptables, for hosts without nftables, and for those whose FORWARD chain is in iptables' older tables. */
import { AgentError } from "../../../base/errors.ts";
import type { Commands } from "../../../host/command/commands.ts";
import { directGate, type Gate, repairGate, rulesAt } from "../../core/firewall/gate.ts";
import { readIptablesGate, repairIptablesGate } from "../../core/firewall/iptables.ts";
import { type Family, rulesFor } from "../../core/firewall/rules.ts";
import type { RulePlace } from "./rule-place.ts";

export class IptablesError extends AgentError<{
  readonly code: "iptables.refused";
  readonly program: string;
}> {
  override readonly name = "IptablesError";
}

/** Seconds to wait while another program holds iptables' lock. */
const lockSeconds = "5";

/** `variant` is "-legacy" for the programs of the older tables. */
export interface IptablesChoice {
  readonly family: Family;
  readonly variant: "" | "-legacy";
}

/** One of iptables' chains. */
export function iptablesGate(commands: Commands, { family, variant }: IptablesChoice, gate: Gate): RulePlace {
  const program = family === "ip" ? "iptables" : "ip6tables";
  const run = async (name: string, args: readonly string[], input?: string): Promise<string> => {
    const { status, output, errors } = await commands.run(name, args, input === undefined ? {} : { input });
    if (status === 0) return output;
    const [reason = ""] = errors.split("\n");
    throw new IptablesError(`${name}: ${reason.replace(/^\S+ v\S+( \(\S+\))?: /, "")}`, {
      code: "iptables.refused",
      program: name,
    });
  };
  /** A host without IPv6 lacks its tables, and some lack `raw`: nothing drops there, then. */
  const list = async (isNeeded: boolean): Promise<string> => {
    try {
      return await run(`${program}${variant}`, ["-w", lockSeconds, "-t", gate.table, "-S"]);
    } catch (error) {
      if (isNeeded || !(error instanceof IptablesError)) throw error;
      return "";
    }
  };
  return {
    name: `${gate.base} of ${program}${variant}`,
    async keep(rules) {
      const wanted = rulesFor(family, rulesAt(gate, rules));
      const listing = await list(wanted.length > 0 && gate !== directGate);
      const repair = repairGate(gate, readIptablesGate(gate, listing), wanted);
      if (repair === null) return false;
      const input = repairIptablesGate(gate, repair, listing);
      await run(`${program}${variant}-restore`, ["-w", lockSeconds, "--noflush"], input);
      return true;
    },
  };
}
