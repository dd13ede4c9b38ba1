/** A network is internal for all its services if one of them declares it so. */
import { MultiMap } from "../../../../../units/core/multi-map.ts";
import type { NetworkSpec } from "../../../../spec/model/spec.ts";

export class NetworkIndex {
  readonly #networks = new Map<string, readonly NetworkSpec[]>();
  readonly #members = new MultiMap<string>();
  readonly #declarers = new MultiMap<string>();

  /** Returns the services of the networks that `service` joins, leaves or declares differently. */
  set(service: string, networks: readonly NetworkSpec[] = []): string[] {
    const earlier = this.#networks.get(service) ?? [];
    if (earlier === networks) return [];
    const lacks =
      (list: readonly NetworkSpec[]) =>
      (one: NetworkSpec): boolean =>
        !list.some(({ name, internal }) => name === one.name && internal === one.internal);
    const changed = [...earlier.filter(lacks(networks)), ...networks.filter(lacks(earlier))];
    for (const { name } of earlier) {
      this.#members.delete(name, service);
      this.#declarers.delete(name, service);
    }
    for (const { name, internal } of networks) {
      this.#members.add(name, service);
      if (internal) this.#declarers.add(name, service);
    }
    if (networks.length > 0) this.#networks.set(service, networks);
    else this.#networks.delete(service);
    return changed.flatMap(({ name }) => this.membersOf(name));
  }

  membersOf(network: string): string[] {
    return [...this.#members.get(network)];
  }

  /** The first by name of the services that declare the network internal. */
  declarerOf(network: string): string | undefined {
    return [...this.#declarers.get(network)].sort()[0];
  }
}
