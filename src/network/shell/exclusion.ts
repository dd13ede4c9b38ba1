/** Keeps a host out of an encrypted network until it has a tunnel: no unencrypted packets and, if it cannot encrypt, no devices and no lease. */
import { isDeepStrictEqual } from "node:util";
import { AgentError } from "../../base/errors.ts";
import { finish } from "../../base/steps.ts";
import { type AddressText, isWithin, type PrefixText } from "../core/address.ts";
import type { Claims } from "../core/claims.ts";
import type { NetworkConfig } from "../core/config.ts";
import { tunnelsOf } from "../core/firewall/plaintext.ts";
import type { ExternalInterface, KernelPort } from "../core/kernel-port.ts";
import type { Territory } from "../core/kernel-state.ts";
import type { Subnets } from "../core/lease.ts";
import { networksOf, overlappingLan, subnetsOf } from "../core/this-host.ts";
import type { TerritoryFile } from "../host/territory-file.ts";
import type { Firewall } from "./firewall.ts";
import type { LeaseStore } from "./lease-store.ts";
import { leftovers, plainLeftovers } from "./leftovers.ts";

export interface ExclusionModules {
  readonly kernel: KernelPort;
  readonly store: LeaseStore;
  readonly territoryFile: TerritoryFile | null;
  readonly firewall?: Firewall;
  readonly claims?: Claims;
  /** Hosts' addresses that the firewall must not drop. */
  readonly hosts: ReadonlySet<AddressText>;
  /** The firewall has checked the rules. */
  readonly checked: () => void;
}

const nothing: Territory = { devices: [], networks: [], external: null };

/** Every method can be called repeatedly, and retries only what has failed. */
export class Exclusion {
  readonly #name: string;
  readonly #modules: ExclusionModules;
  #covered: unknown = null;
  #territories: Territory[] = [];
  #isCleared = false;
  #release: Promise<boolean> | null = null;

  constructor(options: { readonly name: string }, modules: ExclusionModules) {
    this.#name = options.name;
    this.#modules = modules;
  }

  /**
   * Drops unencrypted packets in the ranges of `configs`. Containers in `subnets` still reach each other and external addresses.
   * A range that overlaps the host's own network is left alone entirely: routed hosts and SSH clients are probably in it too.
   */
  block(configs: readonly NetworkConfig[], external: ExternalInterface, subnets: Subnets | null): void {
    const { firewall, territoryFile, hosts, checked } = this.#modules;
    const own = subnets ? present(subnetsOf(subnets)) : [];
    const usable = configs.filter(
      (config) => overlappingLan(config, external) === null && this.#isOwn(present(networksOf(config))),
    );
    const ranges = [...new Set(usable.flatMap((config) => present(networksOf(config))))];
    const networks = ranges.flatMap((network) =>
      own.filter((subnet) => isWithin(subnet, network)).map((subnet) => ({ network, subnet })),
    );
    const coverage = {
      networks,
      tunnels: usable.flatMap((config) => tunnelsOf(config, external, own, hosts)),
    };
    if (isDeepStrictEqual(coverage, this.#covered)) return;
    this.#covered = coverage;
    // `agent reset` removes firewall rules only if this file records a network.
    if (ranges.length > 0 && territoryFile?.read().length === 0)
      territoryFile.write([{ ...nothing, networks: ranges }]);
    firewall?.cover(this.#name, { ...coverage, changed: () => {}, checked });
  }

  /** Deletes the devices and routes of `territories`, and those that an earlier run left. */
  clear(config: NetworkConfig, territories: readonly Territory[]): void {
    const { kernel, territoryFile } = this.#modules;
    this.#territories.push(...territories);
    if (this.#isCleared && territories.length === 0) return;
    try {
      const recorded = (territoryFile?.read() ?? []).filter(({ networks }) => this.#isOwn(networks));
      const failures = [...this.#territories, ...recorded].flatMap((territory) =>
        kernel.apply(finish(leftovers(kernel, territory, nothing))),
      );
      const ranges = present(networksOf(config));
      if (this.#isOwn(ranges)) failures.push(...kernel.apply(finish(plainLeftovers(kernel, ranges))));
      this.#isCleared = failures.length === 0;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      this.#isCleared = false;
    }
  }

  /** Deletes this host's lease once; a later lease with its address belongs to another host. */
  release(publicIp: string): void {
    this.#release ??= this.#modules.store.release(publicIp).then((isDone) => {
      if (!isDone) this.#release = null;
      return isDone;
    });
  }

  /** False if another network of this agent has part of these ranges. */
  #isOwn(ranges: readonly PrefixText[]): boolean {
    return !ranges.some((range) => this.#modules.claims?.isTaken(this.#name, range));
  }
}

function present(prefixes: Readonly<Record<string, PrefixText | null>>): PrefixText[] {
  return Object.values(prefixes).filter((prefix) => prefix !== null);
}
