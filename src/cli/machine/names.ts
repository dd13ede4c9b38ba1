/** Host names for machine IDs. fleet's API has no names, so they come from the status document. */
import type { AgentStatus } from "../../cluster/status/document.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";

/** Names are optional, so a slow status must not delay a command for long. */
const timeoutMs = 2000;

/** By machine ID. Empty if the status is unavailable. */
export async function machineNames(client: ApiClient): Promise<ReadonlyMap<string, string>> {
  return namesIn(await optionalStatus(client));
}

export function namesIn({ machines = [], hosts = [] }: Partial<AgentStatus>): ReadonlyMap<string, string> {
  return uniqueNames([...machines, ...hosts.map(({ machineId, name }) => ({ id: machineId, name }))]);
}

/** Empty if the status is unavailable or slow. */
export async function optionalStatus(client: ApiClient): Promise<Partial<AgentStatus>> {
  const timeout = Promise.withResolvers<Partial<AgentStatus>>();
  const timer = setTimeout(timeout.resolve, timeoutMs, {});
  const status = unlessFailed(client.call("GET /argosy/v1/status"));
  return (await Promise.race([status, timeout.promise]).finally(() => clearTimeout(timer))) ?? {};
}

/** Omits a name that several machines share, because it identifies none of them. */
export function uniqueNames(
  machines: readonly { readonly id: string; readonly name: string }[],
): ReadonlyMap<string, string> {
  const all = new Map(machines.filter(({ id, name }) => id && name).map(({ id, name }) => [id, name]));
  const byName = Map.groupBy(all, ([, name]) => name);
  return new Map([...byName.values()].filter((entries) => entries.length === 1).flat());
}
