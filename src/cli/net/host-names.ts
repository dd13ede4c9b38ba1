/** Host names for the public addresses in leases, which have no names of their own. */
import type { ApiClient } from "../client.ts";
import { optionalStatus } from "../machine/names.ts";

export type HostNames = ReadonlyMap<string, string>;

/** By address. It lacks hosts that run only flanneld, and is empty if the status is unavailable. */
export async function hostNames(client: ApiClient): Promise<HostNames> {
  const { machines = [], hosts = [] } = await optionalStatus(client);
  const named = [
    ...machines.map(({ ip, name }) => [ip, name] as const),
    ...hosts.map(({ address, name }) => [address, name] as const),
  ];
  return new Map(named.filter(([, name]) => name));
}
