/** Detects the host's firewalls, and opens ufw and firewalld for the cluster. */
import { globSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { messageOf } from "../../../base/errors.ts";
import type { HostSettings } from "../../../cluster/trust/host/host-files.ts";
import { Commands } from "../../../host/command/commands.ts";
import { syncPath } from "../../../host/sync-directory.ts";
import { parseNetworkConfig } from "../../../network/core/config.ts";
import { objectsOf, textOf } from "../../../network/core/firewall/nft-json.ts";
import { dropsTheRest } from "../../../network/core/firewall/obstacle.ts";
import { Nft } from "../../../network/host/nft/nft.ts";
import {
  commandLine,
  type Firewall,
  type FirewallRules,
  type Traffic,
  trafficOf,
} from "./core/firewall-rules.ts";
import { failure } from "./errors.ts";

const timeoutMs = 60_000;
/** The exit code of firewall-cmd for a policy that already exists. */
const nameConflict = 26;

/** Requires root. Throws AgentError. */
export async function detectFirewalls(host: HostSettings): Promise<Firewall[]> {
  const address = host.localAddress ?? host.address;
  const commands = new Commands();
  const query = async (program: string, ...words: string[]): Promise<string | null> => {
    if (commands.find(program) === null) return null;
    const { status, output } = await commands.run(program, words, { timeoutMs });
    return status === 0 ? output.trim() : null;
  };
  const found: Firewall[] = [];
  const hasUfw = (await query("ufw", "status"))?.startsWith("Status: active") ?? false;
  if (hasUfw) found.push({ type: "ufw" });
  if ((await query("firewall-cmd", "--state")) !== null) {
    const devices = Object.entries(networkInterfaces());
    const [device] = devices.find(([, all]) => all?.some((each) => each.address === address)) ?? [];
    const zone = device ? await query("firewall-cmd", `--get-zone-of-interface=${device}`) : null;
    found.push({ type: "firewalld", zone });
  }
  // The agent adds its own rules to the FORWARD chain of iptables.
  if (
    !hasUfw &&
    /^-(P INPUT DROP|A INPUT -j (DROP|REJECT))/m.test(
      (await query("iptables", "-w", "5", "-S", "INPUT")) ?? "",
    )
  )
    found.push({ type: "custom", hook: "input", chain: "the iptables chain INPUT" });
  return commands.find("nft") === null ? found : [...found, ...(await droppingChains(new Nft({ commands })))];
}

/** The nftables chains that drop by default, without those of firewalld and iptables. */
async function droppingChains(nft: Nft): Promise<Firewall[]> {
  const found: Firewall[] = [];
  for (const hook of ["input", "forward"] as const) {
    for (const chain of objectsOf(await nft.listHook(hook), "chain")) {
      const [family, table = "", name = ""] = ["family", "table", "name"].map(
        (key) => textOf(chain, key) ?? "",
      );
      const isIptables = family === "ip" && name === hook.toUpperCase();
      if ((family !== "ip" && family !== "inet") || isIptables || /^(firewalld$|argosy)/.test(table))
        continue;
      if (dropsTheRest((await nft.listChain(family, table, name)) ?? []))
        found.push({ type: "custom", hook, chain: `the nftables chain ${family} ${table} ${name}` });
    }
  }
  return found;
}

/** Throws SetupError. */
export function hostTraffic({ role, isWitness }: HostSettings, networkConfig: string | null): Traffic {
  const parsed = networkConfig === null || isWitness ? null : parseNetworkConfig(networkConfig);
  if (parsed?.ok === false)
    throw failure(
      `the network configuration is invalid (${parsed.problem}); correct it with agent net config set JSON`,
    );
  return trafficOf(role, parsed?.config ?? null);
}

/** Can be repeated. Throws AgentError. */
export async function applyRules(rules: FirewallRules, report: (line: string) => void): Promise<void> {
  const commands = new Commands();
  for (const words of rules.commands) {
    const { status, output, errors } = await commands.run(words[0]!, words.slice(1), { timeoutMs });
    if (status !== 0 && status !== nameConflict)
      throw failure(`${commandLine(words)} failed: ${(errors || output).trim().split("\n").at(-1)}`);
    report(`Ran ${commandLine(words)}`);
  }
  // Neither firewall syncs its files, and an empty one would lock the host out after a power cut.
  try {
    for (const path of globSync(["/etc/ufw/user*.rules", "/etc/firewalld/*/*.xml"])) await syncPath(path);
  } catch (error) {
    throw failure(`cannot sync the firewall's rules (${messageOf(error)}); check the disk of /etc`);
  }
}
