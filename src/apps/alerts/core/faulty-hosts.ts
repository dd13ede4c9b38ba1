/** The problems of hosts that run, but have a faulty disk or link. */
import { problemText } from "../../../base/problem.ts";
import { hostStatesIn } from "../../../units/core/host-record.ts";
import { diskProblem, faultMessage } from "../../health/core/messages.ts";
import { type Cluster, hostName } from "../../services/core/observe.ts";
import type { Finding } from "./findings.ts";

/** By machine ID. */
export function faultyHosts(cluster: Cluster): Map<string, Finding> {
  const findings = new Map<string, Finding>();
  const about = (machine: string): Omit<Finding, "message" | "holdMs"> => ({
    id: `host-faulty:${hostName(machine, cluster)}`,
    kind: "host-faulty",
    severity: "critical",
    subject: hostName(machine, cluster),
    project: null,
    causedBy: null,
    command: "agent status",
  });
  // The verdict cannot be stored if the store needs this very disk.
  for (const [id, { report }] of cluster.table.machines) {
    const { name, checks } = report.machine;
    const problem = checks?.disk && diskProblem(checks.disk.fault, checks.disk.path);
    if (problem)
      findings.set(id, { ...about(id), message: `host ${name}: ${problemText(problem)}`, holdMs: 30_000 });
  }
  const states = hostStatesIn(cluster.catalog.registry.records);
  for (const { id, fault } of states.hosts) {
    if (!fault) continue;
    const message = faultMessage(hostName(id, cluster), fault, states);
    findings.set(id, { ...about(id), message, since: fault.since, holdMs: 0 });
  }
  return findings;
}
