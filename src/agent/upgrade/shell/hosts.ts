/** A server's requests to the hosts of its cluster. */
import { AgentError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { hostDownMs } from "../../../cluster/trust/core/messages.ts";
import { type HostAddress, type Security, serversOf } from "../../../cluster/trust/security.ts";
import { callAgent } from "../../../host/agent-client.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { AlarmAction } from "../../../store/state/wire/admin-messages.ts";
import { stretchFor } from "../../../units/core/pace.ts";
import type { MachineView } from "../../../units/core/service.ts";
import type { Cluster, Response } from "../core/cluster.ts";
import { type Action, parseReport } from "../core/records.ts";

export interface HostsModules {
  readonly server: Server;
  readonly clock: Clock;
  readonly security: Pick<Security, "hostAddresses" | "servers" | "status">;
  machines(): Promise<readonly MachineView[]>;
}

const pollMs = 250;
const requestsMax = 32;
/** For its first report, an agent reads its whole executable, which takes long on a busy host or a slow disk. */
const timeoutMs = { usual: 10_000, first: 60_000 } as const;
const reportBytesMax = 16 * 1024;

/** Asks the named hosts, or all of them. Throws AgentError. */
export async function observe(
  modules: HostsModules,
  names?: readonly string[],
  { isFirst = false } = {},
): Promise<Cluster> {
  const { server, security } = modules;
  const responses = new Map<string, Response>();
  const down = isFirst ? (await security.status()).hosts.filter(({ state }) => state === "down") : [];
  await forEach(modules, names, async (host) => {
    const mayBeSlow = isFirst && !down.some(({ name }) => name === host.name);
    responses.set(host.name, await call(host, mayBeSlow ? timeoutMs.first : timeoutMs.usual));
  });
  if (isFirst) await awaitCheckIns(modules, responses);
  const { hosts } = await security.status();
  const machines = await modules.machines().catch((error: unknown) => {
    if (error instanceof AgentError) return [];
    throw error;
  });
  const reportedMs = new Map(machines.map(({ id, lastReportMs }) => [id, lastReportMs]));
  const servers = await serversOf(modules);
  const { alarms } = await server.admin.call("Alarm", { action: AlarmAction.GET, memberID: 0n, alarm: 0 });
  return {
    responses,
    hosts: hosts.map((host) => ({
      ...host,
      isVoter: servers.some(({ name, role }) => name === host.name && role !== "learner"),
      lastReportMs: reportedMs.get(host.machineId) ?? null,
    })),
    servers,
    hasAlarm: alarms.length > 0,
  };
}

/** A host that responds, but that the leader does not list as up, may still be looking for a new leader. */
async function awaitCheckIns(
  { security, clock }: HostsModules,
  responses: Cluster["responses"],
): Promise<void> {
  const waitMs = hostDownMs * stretchFor(responses.size);
  for (const end = clock.now() + waitMs; clock.now() < end; await sleep(clock, pollMs)) {
    const { hosts } = await security.status();
    if (hosts.every(({ name, state }) => state === "up" || responses.get(name) === "unreachable")) return;
  }
}

/** The outcome shows in the hosts' later reports. */
export function order(modules: HostsModules, action: Action, names?: readonly string[]): Promise<void> {
  return forEach(modules, names, async (host) => void (await call(host, timeoutMs.usual, action)));
}

async function forEach(
  { security }: HostsModules,
  names: readonly string[] | undefined,
  work: (host: HostAddress) => Promise<void>,
): Promise<void> {
  const queue = (await security.hostAddresses()).filter(({ name }) => names?.includes(name) ?? true).values();
  const worker = async (): Promise<void> => {
    for (const host of queue) await work(host);
  };
  await Promise.all(Array.from({ length: requestsMax }, worker));
}

async function call({ url, tls }: HostAddress, withinMs: number, action?: Action): Promise<Response> {
  const path = `/argosy/v1/host-upgrade${action ? `/${action}` : ""}`;
  try {
    const method = action ? "POST" : "GET";
    const text = await callAgent(url, { method, path, tls, timeoutMs: withinMs, bytesMax: reportBytesMax });
    return parseReport(JSON.parse(text)) ?? "unreachable";
  } catch (error) {
    if (error instanceof AgentError || error instanceof SyntaxError) return "unreachable";
    throw error;
  }
}
