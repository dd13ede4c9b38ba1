/** Collects the facts about this host and its links to the others, and diagnoses them with core/checks.ts. */

import { certificateFiles } from "../../agent/config/certificate-files.ts";
import { hostPrograms } from "../../apps/replicas/runtime/programs.ts";
import { lacksRsyslogRule, rsyslogPath, rsyslogRule } from "../../apps/replicas/runtime/rsyslog.ts";
import { AgentError, errnoOf, isUsageError, messageOf } from "../../base/errors.ts";
import { readValidity } from "../../host/tls/validity.ts";
import { clusterFacts } from "./cluster-facts.ts";
import { type CheckResult, diagnose, uncheckedCluster, withoutConfiguration } from "./core/checks.ts";
import { diskFacts, writeFacts } from "./disk-facts.ts";
import { firewallFacts, kernelFacts, memoryFacts, portFacts, rebootsItself } from "./host-facts.ts";
import { findAgent, type LocalAgent } from "./local-agent.ts";
import type { DoctorOptions, DoctorPorts } from "./ports.ts";
import { replicaFacts } from "./replica-facts.ts";

/** Throws only for options that are wrong. Any other failure is a result. */
export async function runChecks(
  options: DoctorOptions,
  { connect, flagsFor }: DoctorPorts,
): Promise<CheckResult[]> {
  let local: LocalAgent;
  try {
    local = await findAgent(options, flagsFor);
  } catch (error) {
    if (!(error instanceof AgentError) || isUsageError(error)) throw error;
    return withoutConfiguration({
      problem: `cannot load the agent's configuration: ${error.message}`,
      fix: `${process.getuid?.() === 0 ? "" : "run agent doctor as root, and "}check the agent's flags and /etc/default/argosy`,
    });
  }
  const { config, isSecured, state, areFlagsAssumed = false } = local;
  // Measured first, because it blocks the event loop and would distort the probes.
  const { fsync, diskFault } = await writeFacts(config);
  const [{ network, addressRange, memory, ...cluster }, disks, ports, certificates] = await Promise.all([
    clusterFacts(local, options, connect),
    diskFacts(config),
    portFacts(local),
    Promise.all(
      (state === "new" && isSecured ? [] : certificateFiles(config))
        .filter(({ path }, at, all) => all.findIndex((other) => other.path === path) === at)
        .map((file) =>
          readValidity(file).then(
            (validity) => ({ ...file, ...validity }),
            (error) => {
              const problem = `cannot read ${file.path}: ${messageOf(error)}`;
              return errnoOf(error) === "EACCES" ? { unknown: problem } : { damage: problem };
            },
          ),
        ),
    ),
  ]);
  const [kernel, firewall, programs] = await Promise.all([
    kernelFacts(config, network),
    firewallFacts(network, addressRange),
    hostPrograms(),
  ]);
  // Must run alone, because it changes the network namespace.
  const replica = await replicaFacts(local, diskFault !== undefined);
  const results = diagnose({
    ...{ now: Date.now(), role: config.role, isSecured, areFlagsAssumed, memory: memoryFacts(local, memory) },
    diskFault,
    rebootsItself: await rebootsItself(),
    ...(config.units !== "off" &&
      lacksRsyslogRule() && { missingRsyslogRule: { rule: rsyslogRule, path: rsyslogPath } }),
    ...{ ...cluster, fsync, disks, ports, certificates, kernel, firewall, programs, replica },
  });
  return state === "new" && options.hasSelectedCluster ? [...results, uncheckedCluster] : results;
}
