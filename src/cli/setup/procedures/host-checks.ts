/** The warnings of `agent init` and `agent join` about the host's programs and firewalls, and `--open-firewall`. */

import { existsSync } from "node:fs";
import { programProblem } from "../../../apps/replicas/runtime/core/programs.ts";
import { lacksRsyslogRule, rsyslogPath, rsyslogRule } from "../../../apps/replicas/runtime/rsyslog.ts";
import { AgentError, messageOf } from "../../../base/errors.ts";
import { problemText } from "../../../base/problem.ts";
import { fetchNetworkConfig } from "../../../cluster/trust/host/fetch-network-config.ts";
import { replaceFile } from "../../../host/replace-file.ts";
import { commandLine, ingressAdvice, rulesFor } from "./core/firewall-rules.ts";
import { applyRules, detectFirewalls, hostTraffic } from "./firewall.ts";
import { systemctl } from "./service.ts";
import type { Setup } from "./steps.ts";

/**
 * Needs the host's identity. `networkConfig` is read from the servers unless it is given. A failure is only a warning. True if the user
 * has been given firewall rules to add.
 */
export async function checkHost(setup: Setup, networkConfig?: string | null): Promise<boolean> {
  setup.progress.working("Checking this host");
  const { address, localAddress, isWitness } = setup.files.settings()!;
  if (localAddress)
    setup.progress.note(
      `${address} is on no interface of this host, so a 1:1 NAT must forward it to ${localAddress}`,
    );
  if (!isWitness) await checkPrograms(setup);
  if (process.geteuid?.() !== 0) return false;
  if (setup.withService && !isWitness && lacksRsyslogRule()) await configureRsyslog(setup);
  return checkFirewalls(setup, networkConfig).catch((error: unknown) => {
    if (!(error instanceof AgentError)) throw error;
    const task = setup.opensFirewall ? "open" : "check";
    setup.progress.note(`warning: failed to ${task} the firewall: ${error.message}; see agent net firewall`);
    return false;
  });
}

async function checkPrograms({ progress, withService, programs }: Setup): Promise<void> {
  for (const program of await programs) {
    const problem = programProblem(program);
    // Without the service, the agent often runs only the store, in a container or without root.
    if (problem && (withService || program.state === "installed"))
      progress.note(`warning: ${problemText(problem)}`);
  }
  const { SUDO_USER, PATH = "" } = process.env;
  // On RHEL, sudo's secure_path lacks /usr/local/bin.
  if (withService && SUDO_USER && !PATH.split(":").some((directory) => existsSync(`${directory}/agent`)))
    progress.note(`warning: agent is not on sudo's path; run it as sudo ${process.execPath}`);
}

async function configureRsyslog({ progress }: Setup): Promise<void> {
  const text = `# Written by Argosy. The output of replicas stays in the journal, which has a size limit.\n${rsyslogRule}\n`;
  try {
    await replaceFile(rsyslogPath, text, { mode: 0o644, directoryMode: 0o755 });
    await systemctl("try-restart", "--no-block", "rsyslog.service");
    progress.note(`Wrote ${rsyslogPath}, so that the output of replicas cannot fill /var/log/syslog`);
  } catch (error) {
    progress.note(`warning: failed to configure rsyslog: ${messageOf(error)}`);
  }
}

async function checkFirewalls(setup: Setup, networkConfig: string | null | undefined): Promise<boolean> {
  const { files, progress, opensFirewall } = setup;
  const host = files.settings()!;
  const firewalls = await detectFirewalls(host);
  if (opensFirewall && firewalls.every(({ type }) => type === "custom"))
    progress.note("Neither ufw nor firewalld is active, so --open-firewall changed nothing");
  if (firewalls.length === 0) return false;
  const traffic = hostTraffic(
    host,
    networkConfig === undefined ? await fetchNetworkConfig(files) : networkConfig,
  );
  const blocked = `other hosts${traffic.ranges.length > 0 ? " and the DNS queries of replicas" : ""}`;
  for (const rules of firewalls.map((firewall) => rulesFor(firewall, traffic))) {
    if (opensFirewall) await applyRules(rules, progress.note);
    else if (rules.commands.length > 0) {
      progress.note(
        `warning: ${rules.firewall} is active and may block ${blocked}. This host needs these rules:`,
      );
      for (const words of rules.commands) progress.note(`  ${commandLine(words)}`);
      progress.note("To add them, pass --open-firewall, or run agent net firewall --apply afterwards.");
    }
    for (const step of rules.manualSteps)
      progress.note(`warning: ${rules.firewall} drops traffic by default; ${step}`);
  }
  if (!host.isWitness) progress.note(ingressAdvice);
  return !opensFirewall || firewalls.some(({ type }) => type === "custom");
}
