/** The status for a terminal: problems, projects and hosts, once each. */
import type { ClusterProblem } from "../../apps/alerts/core/views.ts";
import type { RouteView } from "../../apps/ingress/core/views.ts";
import { portAddresses } from "../../apps/projects/core/addresses.ts";
import { type ProjectStatus, type ProjectSummary, unprotectedText } from "../../apps/projects/core/status.ts";
import { projectOf } from "../../apps/spec/names.ts";
import { percentFull } from "../../apps/usage/core/samples.ts";
import type { HostUsage } from "../../apps/usage/core/views.ts";
import { printable } from "../../base/printable.ts";
import type { AgentStatus } from "../../status/document.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";
import { liveText } from "../release/list.ts";
import { columns } from "../table.ts";
import { problemLine, problemLines } from "./problems.ts";
import { hostState } from "./screen.ts";

type Project = ProjectSummary & Partial<ProjectStatus>;

export interface Details {
  readonly projects: readonly Project[];
  readonly routes: readonly RouteView[];
  readonly usage: readonly HostUsage[];
}

/** Each takes a request of its own. */
const detailedProjectsMax = 30;
/** The usage waits three seconds for a host that is down. */
const options = { timeoutMs: 5000 };

/** Null without the list of projects. Any other part that cannot be read is left out. */
export async function readDetails(client: ApiClient): Promise<Details | null> {
  const [listed, routes, usage] = await Promise.all([
    unlessFailed(client.call("GET /argosy/v1/projects", options)),
    unlessFailed(client.call("GET /argosy/v1/routes", options)),
    unlessFailed(client.call("GET /argosy/v1/usage", options)),
  ]);
  const projects = listed?.projects.map(async (each, index): Promise<Project> => {
    if (index >= detailedProjectsMax) return each;
    const params = { name: each.name };
    return (await unlessFailed(client.call("GET /argosy/v1/projects/:name", { ...options, params }))) ?? each;
  });
  return projects
    ? { projects: await Promise.all(projects), routes: routes?.routes ?? [], usage: usage?.hosts ?? [] }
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
    "SURVIVES A HOST": (project) => survivalText(project, ago),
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
  return [head.join(""), projects.length > 0 && projectTable, hostTable, quorumText(status)]
    .filter(Boolean)
    .join("\n");
}

function survivalText({ hostLoss, standby }: Project, ago: (time: number) => string): string | null {
  if (!hostLoss?.length) return null;
  const fatal = hostLoss.filter(({ outcome }) => outcome === "stops" || outcome === "waits");
  const needs = `no: it needs ${fatal.map(({ host }) => host).join(", ")}`;
  if (hostLoss.some(({ unprotected }) => unprotected))
    return fatal.length > 0 ? `${needs}, and ${unprotectedText}` : `keeps running, but ${unprotectedText}`;
  if (fatal.length > 0) return needs;
  const drill = standby?.lastDrill;
  return drill
    ? `yes, ${drill.problem === null ? "drilled" : "but its drill failed"} ${ago(drill.time)}`
    : "yes";
}

function quorumText({ members, hosts }: AgentStatus): string {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const up = voters.filter(
    ({ name, reachable }) =>
      reachable !== false && !hosts.some((host) => host.name === name && host.state === "down"),
  );
  const spare = up.length - (Math.floor(voters.length / 2) + 1);
  if (spare > 0) return `The cluster can lose ${spare === 1 ? "one server" : `${spare} servers`}.\n`;
  return `The cluster cannot lose ${up.length < voters.length ? "another" : "a"} server.\n`;
}

function ageText(ms: number): string {
  const units = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "m"],
  ] as const;
  const [unitMs, unit] = units.find(([each]) => ms >= each) ?? [1000, "s"];
  return `${Math.max(0, Math.floor(ms / unitMs))}${unit}`;
}
