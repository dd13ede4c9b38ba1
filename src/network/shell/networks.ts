/**
 * The networks of one process: each with keys, lease, devices and subnet file of its own. To the rest of the agent they are
 * one module, which answers for the first of them where only one can be meant.
 */

import { doOverlap, type PrefixText } from "../core/address.ts";
import { Claims } from "../core/claims.ts";
import { networksOf } from "../core/this-host.ts";
import type { NetworkModule } from "./module.ts";
import { type NetworkModules, type NetworkOptions, startNetwork } from "./network.ts";
import type { NetworkPlace } from "./options.ts";

/** Starts a network for each place. The options are for all of them. */
export function startNetworks(
  places: readonly [NetworkPlace, ...NetworkPlace[]],
  options: Omit<NetworkOptions, keyof NetworkPlace | "order">,
  modules: Omit<NetworkModules, "claims">,
): NetworkModule {
  const claims = new Claims();
  const networks = places.map((place, order) => {
    const logger = places.length === 1 ? modules.logger : modules.logger.child({ network: place.name });
    return startNetwork({ ...options, ...place, order }, { ...modules, logger, claims });
  });
  const first = networks[0]!;
  const others = networks.slice(1);
  return {
    status: () => first.status(),
    others: () => others.map((network) => network.status()),
    leases: () => networks.flatMap((network) => network.leases()),
    explain: (address) => (others.find((network) => contains(network, address)) ?? first).explain(address),
    leave: async () => (await Promise.all(networks.map((network) => network.leave()))).every(Boolean),
    async close() {
      await Promise.all(networks.map((network) => network.close()));
    },
  };
}

function contains(network: NetworkModule, address: string): boolean {
  const { config } = network.status();
  const ranges: (PrefixText | null)[] = config ? Object.values(networksOf(config)) : [];
  const prefix = `${address}/${address.includes(":") ? 128 : 32}`;
  return ranges.some((range) => range !== null && doOverlap(range, prefix));
}
