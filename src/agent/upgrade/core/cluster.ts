/** What a server knows of the cluster, and whether that allows an upgrade. */

import type { HostView } from "../../../cluster/trust/core/messages.ts";
import { lossObstacle, quorumText, type ServerFacts } from "../../../store/server/core/quorum.ts";
import type { Executable } from "./executable.ts";
import type { HostReport } from "./records.ts";

export interface HostFacts
  extends Pick<
    HostView,
    "name" | "role" | "isWitness" | "version" | "state" | "lastContactMs" | "roleChange"
  > {
  readonly isVoter: boolean;
  /** Since the host last reported its units; null if the leader has no such report. */
  readonly lastReportMs: number | null;
}

export type Response = HostReport | "unreachable";

export interface Cluster {
  readonly hosts: readonly HostFacts[];
  /** Of the hosts that were asked. Read before `hosts`, so that a contact never looks newer than an agent's start. */
  readonly responses: ReadonlyMap<string, Response>;
  readonly servers: readonly ServerFacts[];
  readonly hasAlarm: boolean;
}

export function reportOf({ responses }: Cluster, name: string): HostReport | null {
  const response = responses.get(name);
  return typeof response === "object" ? response : null;
}

/** Why no host may restart now. Every server must work, even a skipped one, because the quorum may depend on it. */
export function healthProblem(cluster: Cluster, isRequired: (name: string) => boolean): string | null {
  if (cluster.hasAlarm) return "the store has an alarm; see agent status";
  for (const { name, role, state, roleChange } of cluster.hosts) {
    if (role === "worker" && (state === "joining" || !isRequired(name))) continue;
    if (roleChange && !roleChange.problem) return `${name} is changing its role; wait for it`;
    const advice = role === "server" ? "start or remove it" : `start it, or pass --skip ${name}`;
    if (state === "joining") return `${name} is still joining; wait for it`;
    if (state === "unknown") return "the cluster has no leader; see agent status";
    if (state === "down") return `${name} is down; ${advice}`;
    if (cluster.responses.get(name) === "unreachable")
      return `${name} does not respond on port 2379; ${advice}`;
    if (reportOf(cluster, name)?.working.includes("store") === false)
      return `${name} cannot read the store; see agent status on it`;
  }
  const absent = cluster.servers.find(
    ({ name, role, state }) =>
      role !== "learner" && (state === "down" || !cluster.hosts.some((host) => host.name === name)),
  );
  return absent ? `the member ${absent.name} is unreachable; see agent member list` : null;
}

/** Why this host must not restart now. A cluster with too few servers pauses for the restart, or it could never be upgraded. */
export function quorumProblem({ servers }: Cluster, host: string): string | null {
  const server = servers.find(({ name }) => name === host);
  const obstacle = server && lossObstacle(servers, server.id);
  if (!obstacle || obstacle.cause === "too-few") return null;
  return quorumText(host, obstacle);
}

export function runsOneOf({ sha256 }: HostReport, executables: readonly Executable[]): boolean {
  return executables.some((executable) => executable.sha256 === sha256);
}

/** Why this host cannot get one of the executables. */
export function hostProblem(
  name: string,
  response: Response,
  executables: readonly Executable[],
): string | null {
  if (response === "unreachable") return null;
  if (runsOneOf(response, executables)) return null;
  if (response.obstacle) return `${name} ${response.obstacle}, or pass --skip ${name}`;
  if (executables.some(({ architecture }) => architecture === response.architecture)) return null;
  return `${name} is an ${response.architecture} host, and no file is for that architecture; pass one`;
}

/** A check-in or a report counts only if the agent that runs now has sent it. */
export function workingParts(host: HostFacts, { working, uptimeMs }: HostReport): string[] {
  const isFresh = (ms: number | null): boolean => ms !== null && ms < uptimeMs;
  return [
    ...working,
    ...(host.state === "up" && isFresh(host.lastContactMs) ? ["check-ins"] : []),
    ...(isFresh(host.lastReportMs) ? ["unit reports"] : []),
  ];
}
