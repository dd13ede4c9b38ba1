/** The status for a terminal: problems, projects and hosts, once each. */

import { portAddresses } from "../../apps/deploy/projects/core/addresses.ts";
import type { ProjectSummary } from "../../apps/deploy/projects/core/status.ts";
import type { ClusterProblem } from "../../apps/monitoring/alerts/core/views.ts";
import { percentFull } from "../../apps/monitoring/usage/core/samples.ts";
import type { HostUsage } from "../../apps/monitoring/usage/core/views.ts";
import { projectOf } from "../../apps/spec/model/names.ts";
import type { RouteView } from "../../apps/traffic/ingress/core/views.ts";
import { ageText } from "../../base/duration.ts";
import { printable } from "../../base/printable.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";
import { liveText } from "../release/list.ts";
import { columns } from "../table.ts";
import { problemLine, problemLines } from "./problems.ts";
import { hostNotes, hostState } from "./screen.ts";

export interface Details {
  readonly projects: readonly ProjectSummary[];
  readonly routes: readonly RouteView[];
  readonly usage: readonly HostUsage[];
}

/** The usage waits three seconds for a host that is down. */
const options = { timeoutMs: 5000 };

/** Null without the list of projects. Any other part that cannot be read is left out. */
export async function readDetails(client: ApiClient): Promise<Details | null> {
  const [listed, routes, usage] = await Promise.all([
    unlessFailed(client.call("GET /argosy/v1/projects", options)),
    unlessFailed(client.call("GET /argosy/v1/routes", options)),
    unlessFailed(client.call("GET /argosy/v1/usage", options)),
  ]);
  return listed
    ? { projects: listed.projects, routes: routes?.routes ?? [], usage: usage?.hosts ?? [] }
    : null;
}

export function summary(
  status: AgentStatus,
  found: readonly ClusterProblem[],
  { projects, routes, usage }: Details,
  nowMs: number,
): string {
  const causes = found.filter(({ causedBy }) => !found.some(({ id }) => id === causedBy));
  const folded = causes.map((cause) => {
    const affected = new Set(
      found.flatMap(({ causedBy, subject }) => (causedBy === cause.id ? subject : [])),
    );
    affected.delete(cause.subject);
    return affected.size > 0
      ? { ...cause, message: `${cause.message} (affects ${[...affected].join(", ")})` }
      : cause;
  });
  // The cause may have no remedy, while the data of a service on it has one.
  const outages = causes.flatMap(
    ({ id }) => found.find(({ causedBy, kind }) => causedBy === id && kind === "service-down") ?? [],
  );
  const head = [
    ...status.warnings.map((warning) => `WARNING: ${warning}`),
    ...problemLines(status, folded).map((problem) => `problem: ${problem}`),
    ...outages.map(problemLine),
  ].map((line) => `${printable(line)}\n`);
  const ago = (time: number): string => `${ageText(nowMs - time)} ago`;
  const projectTable = columns(projects, {
    PROJECT: ({ name }) => name,
    STATE: ({ health }) => health,
    RELEASE: ({ release }) => release && `${liveText(release)}, ${ago(release.time)}`,
    "SURVIVES A HOST": ({ survival }) => survival?.text ?? "unknown",
    URL: ({ name, services = [] }) =>
      routes.find(({ service }) => projectOf(service) === name)?.url ??
      portAddresses(services, status.hosts)[0]?.text,
  });
  const leader = status.members.find((member) => member.leader)?.name;
  const percent = (used?: number | null, total?: number | null): string | null =>
    typeof used === "number" && total ? `${Math.round((100 * used) / total)}%` : null;
  const hosts = status.hosts.map((host) => ({ ...host, used: usage.find(({ name }) => name === host.name) }));
  const hostTable = columns(hosts, {
    HOST: ({ name }) => name,
    ROLE: ({ name, role, isWitness }) => (isWitness ? "witness" : role) + (name === leader ? ", leader" : ""),
    ADDRESS: ({ address }) => address,
    STATE: (host) => hostState(host, found),
    CPU: ({ used }) => percent(used?.cpuMillis, used?.cpuLimitMillis),
    MEMORY: ({ used }) => percent(used?.memoryBytes, used?.memoryLimitBytes),
    DISK: ({ used }) => (used?.disks.length ? `${Math.max(...used.disks.map(percentFull))}%` : null),
  });
  return [head.join(""), projects.length > 0 && projectTable, hostTable, hostNotes(status)]
    .filter(Boolean)
    .join("\n");
}
