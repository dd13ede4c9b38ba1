/** The status as tables for people. */

import type { ClusterProblem } from "../../apps/monitoring/alerts/core/views.ts";
import { printable } from "../../base/printable.ts";
import type { AgentStatus, HostStatus, SubnetStatus } from "../../cluster/status/document.ts";
import { roleNameOf } from "../../cluster/trust/core/records.ts";
import { lossObstacle, type ServerFacts } from "../../store/server/core/quorum.ts";
import { hostStateText, metadataText } from "../machine/list.ts";
import { table } from "../table.ts";
import { historyCells, historyHeader } from "../unit/history.ts";
import { problemLines } from "./problems.ts";

/** A paragraph about the cluster, then one table each; a part that has nothing says so in one line. */
export function screen(status: AgentStatus, found: readonly ClusterProblem[] = []): string {
  const { self, cluster, off = {} } = status;
  const leader = status.members.find((member) => member.leader);
  const leads = leader ? leader.name || leader.id : (cluster.leader ?? "none");
  const head = [
    ...(status.warnings ?? []).map((warning) => `WARNING: ${warning}`),
    `${self.name} (${self.role}${self.memberId ? ` ${self.memberId}` : ""}, version ${self.version})`,
    cluster.id === ""
      ? "cluster status unavailable"
      : `cluster ${cluster.id}, leader ${leads}, term ${cluster.term}, revision ${cluster.revision}`,
    ...memoryLine(status),
    ...(off.units ? [`units are off on this host: ${off.units}`] : []),
    ...(off.network ? [`the overlay network is off on this host: ${off.network}`] : []),
    ...problemLines(status, found).map((problem) => `problem: ${problem}`),
  ]
    .map(printable)
    .join("\n");
  return [
    `${head}\n`,
    ...hosts(status, found),
    members(status),
    ...(status.isOwnHostOnly ? [] : [machines(status)]),
    units(status),
    subnetTable(status.subnets),
  ].join("\n");
}

function memoryLine({ memory }: AgentStatus): string[] {
  if (memory === undefined) return [];
  const sizeText = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;
  const clients = `clients ${sizeText(memory.clientBytes)} of ${sizeText(memory.clientBytesMax)}`;
  const index = `key index ${sizeText(memory.indexBytes)} of ${sizeText(memory.indexBytesMax)}`;
  return [`memory limit ${sizeText(memory.limitBytes)} (${memory.source}), ${clients}, ${index}`];
}

function hosts(status: AgentStatus, found: readonly ClusterProblem[]): string[] {
  const rows = status.hosts.map((host) => [
    host.name,
    roleNameOf(host),
    host.address,
    hostState(host, found),
    host.version,
  ]);
  if (rows.length === 0) return [];
  return [table(["HOST", "ROLE", "ADDRESS", "STATE", "VERSION"], rows), hostNotes(status)].filter(Boolean);
}

/** The sentences below the table of hosts. */
export function hostNotes({ hosts: list, quorum }: AgentStatus): string {
  const outdated = list.filter((host) => host.needsReboot && !host.isRebooting).map(({ name }) => name);
  const byHand = outdated.filter((name) => isAlwaysNeeded(name, quorum?.servers ?? []));
  const byCommand = outdated.filter((name) => !byHand.includes(name));
  const need = (names: readonly string[]): string =>
    `${names.join(", ")} ${names.length === 1 ? "needs" : "need"} a reboot`;
  const lines = [
    ...list.flatMap(({ drain, isRebooting }) => (drain && !isRebooting ? `${drain.text}.` : [])),
    byCommand.length > 0 && `${need(byCommand)}; run agent machine reboot ${byCommand.join(" ")}`,
    byHand.length > 0 &&
      `${need(byHand)}; run systemctl reboot there, which pauses a cluster with so few servers`,
    quorum?.text,
  ];
  return lines.flatMap((line) => (line ? `${printable(line)}\n` : [])).join("");
}

/** `agent machine reboot` refuses such a server. */
function isAlwaysNeeded(host: string, servers: readonly ServerFacts[]): boolean {
  return servers.some(({ id, name }) => name === host && lossObstacle(servers, id)?.cause === "too-few");
}

export function hostState(host: HostStatus, found: readonly ClusterProblem[]): string {
  const isFaulty = found.some(({ kind, subject }) => kind === "host-faulty" && subject === host.name);
  return hostStateText(host, isFaulty);
}

/** The line in place of an empty table. */
function none({ cluster, unavailable = [] }: AgentStatus, part: "members" | "machines" | "units"): string {
  if (cluster.leader === null) return `${part} unavailable (no leader)\n`;
  return unavailable.some((each) => each === part) ? `${part} unavailable\n` : `no ${part}\n`;
}

function members(status: AgentStatus): string {
  const list = status.members;
  if (list.length === 0) return none(status, "members");
  const rows = list.map((member) => [
    member.name,
    member.id,
    member.leader ? "leader" : member.isLearner ? "learner" : "follower",
    member.peerURLs.join(","),
    member.clientURLs.join(","),
    member.reachable === null ? "" : member.reachable ? "yes" : "no",
  ]);
  return table(["MEMBER", "ID", "ROLE", "PEER URLS", "CLIENT URLS", "REACHABLE"], rows);
}

function machines(status: AgentStatus): string {
  const list = status.machines;
  if (list.length === 0) return none(status, "machines");
  const rows = list.map((machine) => [
    machine.name,
    machine.id.slice(0, 8),
    machine.ip,
    machine.state,
    `${(machine.lastReportMs / 1000).toFixed(1)}s ago`,
    String(machine.units),
    metadataText(machine.metadata),
  ]);
  return table(["MACHINE", "ID", "IP", "STATE", "REPORTED", "UNITS", "METADATA"], rows);
}

function units(status: AgentStatus): string {
  const list = status.units;
  if (list.length === 0) return status.isOwnHostOnly ? "no units on this host\n" : none(status, "units");
  const names = new Map(status.machines.map(({ id, name }) => [id, name]));
  for (const { machineId, name } of status.hosts ?? []) if (machineId) names.set(machineId, name);
  const rows = list.map((unit) => [
    unit.name,
    unit.desired,
    unit.current,
    names.get(unit.machine) ?? unit.machine.slice(0, 8),
    unit.active,
    unit.sub,
    ...historyCells(unit),
  ]);
  return table(["UNIT", "DESIRED", "CURRENT", "MACHINE", "ACTIVE", "SUB", ...historyHeader], rows);
}

/** The subnet leases; this host's own is marked. */
export function subnetTable(subnets: readonly SubnetStatus[]): string {
  if (subnets.length === 0) return "no subnets leased (run agent net status to see why)\n";
  const rows = subnets.map((subnet) => [
    subnet.subnet,
    subnet.publicIp,
    subnet.backend,
    subnet.self ? "this host" : "",
  ]);
  return table(["SUBNET", "PUBLIC IP", "BACKEND", "SELF"], rows);
}
