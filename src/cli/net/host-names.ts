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

/** The cell of the HOST column, as a list that is empty if no name is known and there is no such column. */
export function hostCell(names: HostNames, address?: string): string[] {
  if (names.size === 0) return [];
  return [address === undefined ? "HOST" : (names.get(address) ?? "")];
}
