/**
 * This host's part of a network under one configuration and one external address: its lease, and the data plane for it.
 * When either changes, another one takes over what this one had: the lease stays the same key, and the old data plane works
 * until the new one is set.
 */
import type { Clock, Logger, Random } from "../../base/ports.ts";
import { type AddressText, families } from "../core/address.ts";
import type { BackendHost, BackendSelf } from "../core/backends/backend.ts";
import { backendOf } from "../core/backends/table.ts";
import type { NetworkConfig } from "../core/config.ts";
import { dependsOnLeases, ingressOf } from "../core/firewall/ingress.ts";
import { tunnelsOf } from "../core/firewall/plaintext.ts";
import type { ExternalChoice, ExternalInterface, KernelPort } from "../core/kernel-port.ts";
import type { LeaseAttributes, SubnetLease, Subnets } from "../core/lease.ts";
import { newSubnetManager, watchedName } from "../core/subnet-state.ts";
import { leaseAttributes, selfOf, subnetsOf } from "../core/this-host.ts";
import type { TerritoryFile } from "../host/territory-file.ts";
import { DataPlane, type SubnetFile } from "./data-plane.ts";
import type { Firewall } from "./firewall.ts";
import type { LeaseStore } from "./lease-store.ts";
import { SubnetDriver, type SubnetSink } from "./subnet-driver.ts";

export interface OverlayOptions {
  /** Of the network: no other of this process has it. */
  readonly name: string;
  readonly config: NetworkConfig;
  readonly choice: ExternalChoice;
  readonly host: BackendHost;
  readonly renewMarginMs: number;
  readonly restrictsIngress: boolean;
  /** The subnets of an earlier run of the agent, if there is no former overlay that knows better. */
  readonly previous: Subnets | null;
}

export interface OverlayModules {
  readonly kernel: KernelPort;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly store: LeaseStore;
  readonly subnetFile: SubnetFile;
  /** Null: what another backend left is not found after a restart of the agent. */
  readonly territoryFile: TerritoryFile | null;
  /** Absent: the host's firewall is not touched. */
  readonly firewall?: Firewall;
  readonly leases: () => readonly SubnetLease[];
  /** Hosts' addresses that the firewall must not drop. */
  readonly hosts: ReadonlySet<AddressText>;
  /** The firewall has checked the rules of an encrypted network. */
  readonly checked: () => void;
  readonly known: SubnetSink["known"];
  /** What is wrong about the lease; null when all is well. */
  readonly problem: (problem: string | null) => void;
  /** The external interface has another address than ours. */
  readonly moved: (external: ExternalInterface) => void;
}

export class Overlay {
  readonly config: NetworkConfig;
  readonly #options: OverlayOptions;
  readonly #modules: OverlayModules;
  readonly #driver: SubnetDriver;
  /** That of the former overlay until our own is made. */
  #plane: DataPlane | null;
  /** Those of the former overlay until we have a lease: containers have addresses in them. */
  #subnets: Subnets | null;
  #self: BackendSelf | null = null;

  /** Begins at once. `former` ends, and hands over what it has. */
  constructor(options: OverlayOptions, modules: OverlayModules, former: Overlay | null) {
    const { config, host, renewMarginMs, previous } = options;
    this.config = config;
    this.#options = options;
    this.#modules = modules;
    this.#plane = former?.retire() ?? null;
    this.#subnets = former?.subnets ?? null;
    const manager = newSubnetManager({
      config,
      attributes: leaseAttributes(config, host),
      former: former?.attributes ?? null,
      previous: this.#subnets ?? previous,
      renewMarginMs,
    });
    const { known, problem } = modules;
    const held = (subnets: Subnets, reason: string): void => this.#hold(subnets, reason);
    this.#driver = new SubnetDriver({ manager }, { ...modules, sink: { held, problem, known } });
    this.#driver.start();
  }

  /** What we tell our peers. */
  get attributes(): LeaseAttributes {
    return this.#driver.manager.attributes;
  }

  /** Null until there has been a lease. */
  get subnets(): Subnets | null {
    return this.#subnets;
  }

  get host(): BackendHost {
    return this.#options.host;
  }

  get plane(): DataPlane | null {
    return this.#plane;
  }

  /** Name of the lease that we hold. */
  get heldName(): string | undefined {
    return this.#driver.manager.held?.name;
  }

  /** The lease of that name changed in the store; without a name, any may have. */
  changed(name?: string): void {
    if (name === undefined || name === watchedName(this.#driver.manager)) this.#driver.observe();
  }

  /** Call after `hosts` has changed. */
  exemptHosts(): void {
    if (this.#self) this.#cover(this.#self);
  }

  /** Call after another host's lease has appeared, changed or ended. */
  peersChanged(): void {
    if (this.#self && this.#options.restrictsIngress && dependsOnLeases(this.config, this.#self))
      this.#cover(this.#self);
  }

  /** The store was restored from a backup, which may be older than our lease. */
  setBack(): void {
    this.#driver.setBack();
  }

  /** Stops caring for the lease. The data plane goes on, and is whoever's takes it. */
  retire(): DataPlane | null {
    this.#driver.close();
    return this.#plane;
  }

  /** Stops; lease, devices and routes stay in place (flannel.md 3.6). */
  close(): void {
    this.retire()?.close();
  }

  #hold(subnets: Subnets, reason: string): void {
    const { config, choice, host } = this.#options;
    const { ipv4: subnet, ipv6: subnet6 } = subnetsOf(subnets);
    this.#modules.logger.info({ subnet, ...(subnet6 ? { subnet6 } : {}), reason }, "subnet leased");
    this.#subnets = subnets;
    const self = selfOf(host, subnets);
    this.#self = self;
    this.#cover(self);
    const [before, mtu] = [this.#plane?.mtu ?? 0, backendOf(config.backend).mtu(config.backend, self)];
    if (mtu < before)
      this.#modules.logger.warn({ before, mtu }, "overlay MTU decreased; restart running containers");
    const { firewall } = this.#modules;
    const masquerades = (): boolean | null => (firewall ? firewall.masquerades : false);
    const former = this.#plane?.territories ?? this.#modules.territoryFile?.read() ?? [];
    this.#plane?.close();
    const options = { config, choice, self, former };
    this.#plane = new DataPlane(options, { ...this.#modules, masquerades });
  }

  /** Tells the firewall what is the overlay's. */
  #cover(self: BackendSelf): void {
    const { networks, subnets, external } = self;
    this.#modules.firewall?.cover(this.#options.name, {
      networks: families.flatMap((family) => {
        const [network, subnet] = [networks[family], subnets[family]];
        return network !== null && subnet !== null ? [{ network, subnet }] : [];
      }),
      tunnels: tunnelsOf(
        this.config,
        external,
        families.flatMap((family) => subnets[family] ?? []),
        this.#modules.hosts,
      ),
      ...(this.#options.restrictsIngress && {
        ingress: ingressOf(this.config, self, this.#modules.leases(), [...this.#modules.hosts]),
      }),
      ...(this.config.backend.type === "wireguard" && { checked: this.#modules.checked }),
      changed: () => this.#plane?.wake(),
    });
  }
}
