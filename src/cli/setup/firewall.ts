/** `agent net firewall`. */

import { fetchNetworkConfig } from "../../cluster/trust/host/fetch-network-config.ts";
import { HostFiles } from "../../cluster/trust/host/host-files.ts";
import type { Handler } from "../command.ts";
import { show } from "../output.ts";
import {
  commandLine,
  describeTraffic,
  ingressAdvice,
  rulesFor,
  withIngress,
} from "./procedures/core/firewall-rules.ts";
import { failure } from "./procedures/errors.ts";
import { applyRules, detectFirewalls, hostTraffic } from "./procedures/firewall.ts";

export const handleFirewall: Handler = async (given, terminal) => {
  if (process.geteuid?.() !== 0)
    throw failure("reading the firewall requires root; run the command with sudo");
  const files = new HostFiles(given.text("data-dir"));
  const host = files.settings();
  if (host === null)
    throw failure(
      `${files.dataDir} was not created by agent init or agent join; run one of them, or pass --data-dir`,
    );
  const needed = hostTraffic(host, await fetchNetworkConfig(files));
  const traffic = given.flag("ingress") ? withIngress(needed) : needed;
  const firewalls = (await detectFirewalls(host)).map((firewall) => rulesFor(firewall, traffic));
  const applied = given.flag("apply");
  if (applied) for (const rules of firewalls) await applyRules(rules, (line) => terminal.complain(line));
  const lines = [
    `# This host needs ${Object.values(describeTraffic(traffic)).filter(Boolean).join(", and ")}.`,
    ...(firewalls.length === 0 ? ["# No active firewall was found."] : []),
    ...firewalls.flatMap(({ firewall, commands, manualSteps }) => [
      ...(applied ? [] : commands.map(commandLine)),
      ...manualSteps.map((step) => `# Change ${firewall} yourself: ${step}.`),
    ]),
    ...(firewalls.length > 0 && traffic === needed ? [`# ${ingressAdvice}.`] : []),
  ];
  const { ports, ranges } = traffic;
  return show(given, terminal, { ports, ranges, firewalls, applied }, () => `${lines.join("\n")}\n`);
};
