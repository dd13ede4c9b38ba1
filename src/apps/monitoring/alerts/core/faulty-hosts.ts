/** The problems of hosts that run, but have a faulty disk, link or part of their agent. */

import { problemText } from "../../../../base/problem.ts";
import { hostProblemKinds } from "../../../../units/core/host-checks.ts";
import { hostStatesIn } from "../../../../units/core/host-record.ts";
import { hasRecentReport } from "../../../../units/core/host-state.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import { type Remedy, remedy } from "../../../spec/model/remedy.ts";
import { diskProblem, faultMessage } from "../../health/core/messages.ts";
import type { Finding } from "./findings.ts";
import type { ClusterProblem } from "./views.ts";

/** By machine ID. */
export function faultyHosts(cluster: Cluster): Map<string, Finding> {
  const findings = new Map<string, Finding>();
  const about = (machine: string): Omit<Finding, "message" | "holdMs"> => ({
    id: `host-faulty:${hostName(machine, cluster)}`,
    kind: "host-faulty",
    severity: "critical",
    subject: hostName(machine, cluster),
    ...remedy(
      `agent machine undrain ${hostName(machine, cluster)}`,
      "the host returns by itself after the repair; to skip the wait,",
    ),
  });
  // The verdict cannot be stored if the store needs this very disk.
  for (const [id, { report }] of cluster.table.machines) {
    const { name, checks } = report.machine;
    const problem = checks?.disk && diskProblem(checks.disk);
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

/** For a cause outside the cluster, which no command can remove. */
export function repairOn(host: string): Remedy {
  return remedy("agent doctor", `this ends by itself after the repair; to check that, log in to ${host} and`);
}

/** What the hosts report of themselves. A string is the ID of an announced problem whose host has not reported lately. */
export function* reportedProblems(
  cluster: Cluster,
  announced: readonly ClusterProblem[],
  hosts: readonly { readonly name: string; readonly state: string }[],
): Generator<Finding | string> {
  const heard = new Set<string>();
  const states = new Map(hosts.map(({ name, state }) => [name, state]));
  for (const [id, { report }] of cluster.table.machines) {
    const { name, checks } = report.machine;
    if (!checks || !hasRecentReport(id, cluster)) continue;
    heard.add(name);
    const common = { severity: "critical", subject: name, ...repairOn(name), holdMs: 30_000 } as const;
    // A witness that is down is one problem, however many servers miss it.
    const problems = checks.problems?.filter(
      ({ kind, cause }) => kind !== "witness-unreachable" || states.get(cause) === "up",
    );
    for (const { kind, cause, ...problem } of problems ?? [])
      yield {
        ...common,
        id: `${kind}:${name}:${cause}`,
        kind,
        severity: kind === "image-uncopied" ? "warning" : "critical",
        message: `host ${name}: ${problemText(problem)}`,
      };
    // The host's stored fault is then that of its links.
    if (checks.disk && cluster.table.storedHost(id)?.fault?.peers.length)
      yield {
        ...common,
        id: `host-faulty:${name}:disk`,
        kind: "host-faulty",
        message: `host ${name}: ${problemText(diskProblem(checks.disk))}`,
      };
  }
  for (const { id, kind, subject } of announced)
    if (hostProblemKinds.some((each) => each === kind) && states.has(subject) && !heard.has(subject))
      yield id;
}
