/**
 * The networks of one process: each with keys, lease, devices and subnet file of its own. To the rest of the agent they are
 * one module, which answers for the first of them where only one can be meant.
 */

import type { LeaseReport } from "../api/network.ts";
import { doOverlap, type PrefixText } from "../core/address.ts";
import { Claims } from "../core/claims.ts";
import type { Explanation } from "../core/explain.ts";
import { networksOf } from "../core/this-host.ts";
import type { NetworkModule, NetworkStatus } from "./module.ts";
import { type NetworkModules, type NetworkOptions, startNetwork } from "./network.ts";
import type { NetworkPlace } from "./options.ts";

/** Starts a network for each place. The options are for all of them. */
export function startNetworks(
  places: readonly [NetworkPlace, ...NetworkPlace[]],
  options: Omit<NetworkOptions, keyof NetworkPlace | "order">,
  modules: Omit<NetworkModules, "claims">,
): NetworkModule {
  const claims = new Claims();
  const start = (place: NetworkPlace, order: number): NetworkModule => {
    const logger = places.length === 1 ? modules.logger : modules.logger.child({ network: place.name });
    return startNetwork({ ...options, ...place, order }, { ...modules, logger, claims });
  };
  const [first, ...others] = places;
  return others.length === 0
    ? start(first, 0)
    : new Networks(
        start(first, 0),
        others.map((place, at) => start(place, at + 1)),
      );
}

class Networks implements NetworkModule {
  readonly #first: NetworkModule;
  readonly #others: readonly NetworkModule[];

  constructor(first: NetworkModule, others: readonly NetworkModule[]) {
    this.#first = first;
    this.#others = others;
  }

  status(): NetworkStatus {
    return this.#first.status();
  }

  others(): NetworkStatus[] {
    return this.#others.map((network) => network.status());
  }

  leases(): LeaseReport[] {
    return [this.#first, ...this.#others].flatMap((network) => network.leases());
  }

  /** The network that the address is of has the word. */
  explain(destination: string): Promise<Explanation | null> {
    const isOf = (network: NetworkModule): boolean => {
      const { config } = network.status();
      const ranges: (PrefixText | null)[] = config ? Object.values(networksOf(config)) : [];
      const address = `${destination}/${destination.includes(":") ? 128 : 32}`;
      return ranges.some((range) => range !== null && doOverlap(range, address));
    };
    return (this.#others.find(isOf) ?? this.#first).explain(destination);
  }

  async leave(): Promise<boolean> {
    return (await Promise.all([this.#first, ...this.#others].map((network) => network.leave()))).every(
      Boolean,
    );
  }

  async close(): Promise<void> {
    await Promise.all([this.#first, ...this.#others].map((network) => network.close()));
  }
}
