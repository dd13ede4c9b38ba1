/**
 * The overlay of this host as a part of the agent: waits for a configuration, leases a subnet, keeps the data plane. The
 * decisions are in network/ (pure); here the store's and the kernel's events are fed in and the effects carried out.
 *
 * Order of one start: the keys are listed and watched; a valid configuration and an external interface make an overlay
 * (overlay.ts), which leases a subnet and makes the data plane for it. Another configuration, or another address of the
 * interface, makes another overlay in its place. Losing the store later changes nothing on this host.
 */
import { isDeepStrictEqual } from "node:util";
import { AgentError } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger, Random, Timer } from "../../base/ports.ts";
import { Scope } from "../../base/scope.ts";
import type { KvClient } from "../../store/state/kv.ts";
import type { LeaseReport } from "../api/network.ts";
import { type AddressText, families, type PerFamily } from "../core/address.ts";
import type { BackendHost, BackendNeed } from "../core/backends/backend.ts";
import type { Claims } from "../core/claims.ts";
import { type ConfigVerdict, type NetworkConfig, parseNetworkConfig } from "../core/config.ts";
import type { Explanation } from "../core/explain.ts";
import { ingressNote } from "../core/firewall/ingress.ts";
import { formatIpv4, overlaps } from "../core/ipv4.ts";
import type { ExternalChoice, ExternalVerdict, KernelPort } from "../core/kernel-port.ts";
import type { SubnetLease, Subnets } from "../core/lease.ts";
import { needsRestart } from "../core/live-config.ts";
import { copyProblem } from "../core/own-lease.ts";
import { previousSubnets } from "../core/subnet-env.ts";
import { claimOf, deviceKindsOf, type HostVerdict, subnetsOf, thisHost } from "../core/this-host.ts";
import { SubnetEnvFile } from "../host/subnet-env-file.ts";
import { TerritoryFile } from "../host/territory-file.ts";
import type { SubnetFile } from "./data-plane.ts";
import { Exclusion, type ExclusionModules } from "./exclusion.ts";
import type { Firewall } from "./firewall.ts";
import { NetworkKeys } from "./keys.ts";
import { LeaseStore } from "./lease-store.ts";
import type { NetworkModule, NetworkStatus } from "./module.ts";
import { Overlay } from "./overlay.ts";
import { Preparation } from "./preparation.ts";
import { leaseStatuses, PeerStatuses } from "./status.ts";
import { StoreView } from "./store-view.ts";

/** Pause before the external interface is looked for again. */
const externalRetryMs = 1_000;
/** Failed firewall checks after which a host leaves an encrypted overlay that it is already in. One may be a timeout. */
const firewallFailuresMax = 3;

export interface NetworkOptions {
  /** Tells it from others of this process; default `default`. */
  readonly name?: string | undefined;
  /** Which of this process's networks it is; default 0, the first. */
  readonly order?: number | undefined;
  /** Default `/coreos.com/network`. */
  readonly prefix?: string | undefined;
  /** How to find the external interface; default: by the default route. */
  readonly choice?: ExternalChoice | undefined;
  /** The addresses under which peers reach this host; default: the external interface's. */
  readonly publicIps?: PerFamily<AddressText | null> | undefined;
  /** Default `/run/flannel/subnet.env`. */
  readonly subnetFile?: string | undefined;
  readonly machineId: string;
  /** How long before its end a lease is renewed, 1 to 1439; default 60 (flannel.md 3.1). */
  readonly renewMarginMinutes?: number | undefined;
  /** Drop connections to overlay addresses from outside the cluster. Default false, as in flannel. */
  readonly restrictsIngress?: boolean | undefined;
}

export interface NetworkModules {
  readonly kv: KvClient;
  /** Stays the caller's to close. */
  readonly kernel: KernelPort;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Makes what a backend needs first; rejects with AgentError. Absent: nothing can be made. */
  readonly prepare?: (need: BackendNeed) => Promise<string>;
  /** Resolves with the reason why commands from the store must not run, or null. Absent: they may. */
  readonly admit?: () => Promise<string | null>;
  /** What other networks of this process have; absent where there are none. */
  readonly claims?: Claims;
  /** Stays the caller's to close. Absent: the host's firewall is not touched. */
  readonly firewall?: Firewall;
  /** Absent: the file that the options name. */
  readonly subnetFile?: SubnetFile;
  /** Opens the file that the options name. Absent: a file that is repaired whenever it changes. */
  readonly openSubnetFile?: (path: string) => SubnetFile;
}

/** Starts the overlay; returns at once, since a configuration may come hours later. `status` tells how far it is. */
export function startNetwork(options: NetworkOptions, modules: NetworkModules): NetworkModule {
  return new Network(options, modules);
}

class Network implements NetworkModule {
  readonly #options: NetworkOptions;
  readonly #modules: NetworkModules;
  readonly #scope = new Scope();
  readonly #name: string;
  readonly #keys: NetworkKeys;
  readonly #store: LeaseStore;
  readonly #subnetFile: SubnetFile;
  readonly #territoryFile: TerritoryFile | null;
  readonly #view: StoreView;
  readonly #preparation: Preparation;
  readonly #peers = new PeerStatuses();
  #configText: string | null = null;
  #isWanted = true;
  /** The stored configuration, if it is valid. */
  #wanted: NetworkConfig | null = null;
  /** Our part under the configuration that is in force. */
  #overlay: Overlay | null = null;
  /** Why `#wanted` is not in force yet, if that takes a restart. */
  #restart: string | null = null;
  /** Set while the network is encrypted and this host has no tunnel. */
  #exclusion: Exclusion | null = null;
  /** Identifies the latest request to rotate the WireGuard keys. */
  #rotation: string | null = null;
  /** The configuration and subnets that this host released because it could not encrypt. */
  #released: { readonly config: NetworkConfig; readonly subnets: Subnets } | null = null;
  /** Public IPs inside the range of an encrypted or filtered network. They outlast their leases, which excluded hosts delete. */
  readonly #hosts = new Set<AddressText>();
  #hasLeft = false;
  #timer: Timer | null = null;
  #problems = { store: null as string | null, config: null as string | null, lease: null as string | null };

  constructor(options: NetworkOptions, modules: NetworkModules) {
    const { prefix = "/coreos.com/network", subnetFile = "/run/flannel/subnet.env" } = options;
    const { signal } = this.#scope;
    this.#options = options;
    this.#modules = modules;
    const { prepare = async () => "" } = modules;
    this.#preparation = new Preparation({ prepare, admit: modules.admit, changed: () => this.#follow() });
    this.#name = options.name ?? "default";
    this.#keys = new NetworkKeys(prefix);
    this.#store = new LeaseStore({ keys: this.#keys, signal }, modules);
    this.#subnetFile =
      modules.subnetFile ?? modules.openSubnetFile?.(subnetFile) ?? new SubnetEnvFile(subnetFile);
    this.#territoryFile = modules.subnetFile ? null : new TerritoryFile(subnetFile);
    const sink = {
      configured: (text: string | null) => this.#configured(text),
      leased: (name: string | undefined, isOther: boolean) => this.#leased(name, isOther),
      rotated: (id: string) => this.#rotated(id),
      setBack: () => this.#overlay?.setBack(),
      problem: (problem: string | null) => this.#report("store", problem),
    };
    this.#view = new StoreView({ keys: this.#keys }, { logger: modules.logger, sink });
    this.#scope.defer(() => this.#timer?.cancel());
    this.#scope.defer(() => this.#overlay?.close());
    this.#view.follow(signal, modules);
  }

  status(): NetworkStatus {
    const { store, config: configProblem, lease } = this.#problems;
    const overlay = this.#overlay;
    const config = overlay?.config ?? this.#wanted;
    const subnets = overlay?.subnets && subnetsOf(overlay.subnets);
    const leases = this.#view.leases();
    return {
      name: this.#name,
      isWanted: this.#isWanted || store !== null,
      config,
      configText: this.#configText,
      subnet: subnets?.ipv4 ?? null,
      subnet6: subnets?.ipv6 ?? null,
      backend: config?.backend.type ?? null,
      device: overlay?.plane?.device ?? null,
      mtu: overlay?.plane?.mtu ?? null,
      publicIp: overlay?.host.publicIps.ipv4 ?? null,
      peers: config && overlay?.subnets ? this.#peers.list(config, overlay.subnets, leases) : [],
      problem:
        // While the keys cannot be read, it is unknown whether a network has been configured meanwhile.
        (this.#configText === null ? store : null) ??
        configProblem ??
        overlay?.plane?.problem ??
        lease ??
        (overlay?.subnets ? copyProblem(leases, overlay.attributes) : null) ??
        store ??
        this.#modules.firewall?.problem ??
        this.#restart,
    };
  }

  leases(): LeaseReport[] {
    return leaseStatuses(this.#name, this.#view.leases(), this.#overlay?.heldName);
  }

  others(): [] {
    return [];
  }

  async explain(destination: string): Promise<Explanation | null> {
    const overlay = this.#overlay;
    const explanation = await overlay?.plane?.explain(destination);
    if (!overlay || !explanation) return null;
    if (!this.#options.restrictsIngress || explanation.target !== "outside") return explanation;
    const note = ingressNote(explanation.destination, overlay.config, this.#view.leases());
    return note === null ? explanation : { ...explanation, advice: `${explanation.advice}; ${note}` };
  }

  async leave(): Promise<boolean> {
    const overlay = this.#overlay;
    if (overlay?.config.backend.type !== "wireguard") return true;
    this.#hasLeft = true;
    overlay.retire();
    return this.#store.release(overlay.host.publicIps.ipv4!);
  }

  close(): Promise<void> {
    return this.#scope.close();
  }

  #report(kind: "store" | "config" | "lease", problem: string | null): void {
    if (problem !== null && problem !== this.#problems[kind] && !this.#preparation.isProgress(problem)) {
      if (kind === "config" && !this.#isWanted)
        this.#modules.logger.info({ reason: problem }, "waiting for a network configuration");
      else this.#modules.logger.warn({ problem }, "network problem detected");
    }
    this.#problems[kind] = problem;
  }

  #leased(name: string | undefined, isOther: boolean): void {
    if (isOther) this.#overlay?.plane?.wake(name);
    if (isOther && !this.#exclusion) this.#overlay?.peersChanged();
    this.#overlay?.changed(name);
    const leases = name === undefined ? this.#view.leases() : [this.#view.known(name).lease];
    if (this.#noteHosts(leases) && this.#exclusion) this.#follow();
  }

  /** Returns true if the firewall has another address to exempt. */
  #noteHosts(leases: readonly (SubnetLease | null)[]): boolean {
    if (this.#wanted?.backend.type !== "wireguard" && !this.#options.restrictsIngress) return false;
    const ranges = [this.#wanted, this.#overlay?.config].flatMap((config) => config?.network ?? []);
    const before = this.#hosts.size;
    for (const address of leases.flatMap((lease) => lease?.attributes.publicIp ?? []))
      if (ranges.some((range) => overlaps(range, { address, length: 32 })))
        this.#hosts.add(formatIpv4(address));
    if (this.#hosts.size === before) return false;
    if (!this.#exclusion) this.#overlay?.exemptHosts();
    return true;
  }

  #rotated(id: string): void {
    if (id === this.#rotation) return;
    this.#rotation = id;
    if (this.#wanted?.backend.type === "wireguard") this.#follow();
  }

  /** A bad configuration changes nothing on a host that has a good one. */
  #configured(text: string | null): void {
    if (text !== null && text === this.#configText) return;
    this.#configText = text;
    this.#isWanted = text !== null || this.#overlay !== null;
    const verdict: ConfigVerdict =
      text === null
        ? { ok: false, problem: "no network is configured; set one with: agent net config set" }
        : parseNetworkConfig(text);
    if (verdict.ok) {
      this.#wanted = verdict.config;
      this.#follow();
    } else {
      const kept = this.#overlay ? "; using the last valid configuration" : "";
      this.#report("config", `${this.#keys.config}: ${verdict.problem}${kept}`);
    }
  }

  /**
   * Brings the stored configuration into force, as far as that takes no restart. Needs the external interface, which may come
   * up after the agent.
   */
  #follow(): void {
    const overlay = this.#overlay;
    if (this.#scope.signal.aborted || this.#hasLeft || !this.#wanted) return;
    this.#noteHosts(this.#view.leases());
    const mustEncrypt =
      this.#wanted.backend.type === "wireguard" && overlay?.config.backend.type !== "wireguard";
    const held = overlay?.subnets ?? (mustEncrypt ? this.#released?.subnets : null);
    const restart = held ? needsRestart(this.#wanted, held) : null;
    if (restart !== null && restart !== this.#restart)
      this.#modules.logger.warn({ problem: restart }, "network configuration change requires a restart");
    this.#restart = restart;
    const config = restart !== null && overlay && !mustEncrypt ? overlay.config : this.#wanted;
    const found = this.#findHost(config);
    const obstacle = found.ok ? (mustEncrypt ? restart : null) : found.problem;
    const { problem, isExcluded } = this.#failClosed(config, obstacle);
    const cause = isExcluded ? "this host stays out of the encrypted overlay: " : "";
    this.#report("config", problem === null ? null : cause + problem);
    if (!found.ok || problem !== null) this.#followLater();
    else if (!overlay || !isSame(overlay, config, found.host)) this.#begin(config, found.host);
  }

  /**
   * An encrypted network never keeps another backend, and never runs without its drop rules. `obstacle` is any other reason not to
   * join. Returns the reason that applies, and whether this host has left the network.
   */
  #failClosed(
    config: NetworkConfig,
    obstacle: string | null,
  ): { problem: string | null; isExcluded: boolean } {
    const overlay = this.#overlay;
    const { firewall } = this.#modules;
    const { backend } = config;
    const hasTunnel = overlay?.config.backend.type === "wireguard";
    const failures = (): number => firewall?.enforcement(this.#name)?.failures ?? 0;
    if (backend.type !== "wireguard" || (hasTunnel && failures() < firewallFailuresMax)) {
      this.#exclusion = null;
      return { problem: obstacle, isExcluded: false };
    }
    const exclusion = this.#exclusion ?? new Exclusion({ name: this.#name }, this.#sharedModules());
    const found = this.#findExternal();
    const external = found.ok ? found.external : overlay?.host.external;
    const former = overlay?.config ?? this.#released?.config;
    const configs =
      former && !isDeepStrictEqual({ ...former, backend }, config)
        ? [config, { ...former, backend }]
        : [config];
    const rejection = firewall?.enforcement(this.#name)?.problem;
    if (external) exclusion.block(configs, external, overlay?.subnets ?? this.#previous());
    const isUnchecked = firewall?.enforcement(this.#name) === null;
    const rulesProblem = rejection ? `cannot drop unencrypted packets: ${rejection}` : null;
    const problem =
      rulesProblem ?? obstacle ?? (isUnchecked ? "the firewall rules are being installed" : null);
    this.#exclusion = problem === null ? null : exclusion;
    // A host that is still waiting for its key, its rules or its interface keeps its lease, unless it would go on sending plain text.
    const isWaiting = obstacle === null || this.#preparation.isPending || (!found.ok && !overlay);
    if (isWaiting && !rejection) return { problem, isExcluded: false };
    overlay?.close();
    if (overlay?.subnets) this.#released = { config: overlay.config, subnets: overlay.subnets };
    this.#overlay = null;
    this.#report("lease", null);
    exclusion.clear(config, overlay?.plane?.territories ?? []);
    const publicIp = this.#options.publicIps?.ipv4 ?? external?.addresses.ipv4;
    if (publicIp) exclusion.release(publicIp);
    return { problem, isExcluded: true };
  }

  #sharedModules(): NetworkModules & ExclusionModules {
    const own = { store: this.#store, territoryFile: this.#territoryFile, hosts: this.#hosts };
    return { ...this.#modules, ...own, checked: () => this.#follow() };
  }

  #followLater(): void {
    const { clock } = this.#modules;
    this.#timer?.cancel();
    this.#timer = clock.at(Instant(clock.now() + externalRetryMs), () => this.#follow());
  }

  #begin(config: NetworkConfig, host: BackendHost): void {
    const options = {
      name: this.#name,
      config,
      choice: this.#options.choice ?? {},
      host,
      renewMarginMs: (this.#options.renewMarginMinutes ?? 60) * 60_000,
      restrictsIngress: this.#options.restrictsIngress ?? false,
      previous: this.#overlay ? null : this.#previous(),
    };
    const modules = {
      ...this.#sharedModules(),
      subnetFile: this.#subnetFile,
      leases: () => this.#view.leases(),
      known: (name: string) => this.#view.known(name),
      problem: (problem: string | null) => this.#report("lease", problem),
      // Not within the call: the data plane that says so may just be in the making, and its overlay would not have it yet to hand over.
      moved: () => queueMicrotask(() => this.#follow()),
    };
    if (this.#overlay)
      this.#modules.logger.info(
        { publicIp: host.publicIps.ipv4, backend: config.backend.type },
        "reconfiguring network",
      );
    this.#overlay = new Overlay(options, modules, this.#overlay);
  }

  #findHost(config: NetworkConfig): HostVerdict {
    const { machineId, order, publicIps = { ipv4: null, ipv6: null } } = this.#options;
    const verdict = this.#findExternal();
    if (!verdict.ok) return verdict;
    const lack = config.backend.type === "wireguard" ? this.#modules.kernel.lacks("wireguard") : null;
    if (lack !== null) return { ok: false, problem: lack };
    const rotation = this.#rotation === null ? null : { network: this.#name, id: this.#rotation };
    const preparation = this.#preparation.of(config.backend, rotation);
    if (!preparation.ok) return preparation;
    const { prepared } = preparation;
    const found = thisHost(config, verdict.external, { machineId, order, publicIps, prepared });
    if (!found.ok) return found;
    const problem =
      this.#missingKind(config, found.host) ??
      this.#modules.claims?.take(this.#name, claimOf(config, found.host));
    return problem ? { ok: false, problem } : found;
  }

  /** Asked before anything of what works now is taken away. */
  #missingKind(config: NetworkConfig, host: BackendHost): string | undefined {
    const problems = [...deviceKindsOf(config, host)].map((kind) => this.#modules.kernel.lacks(kind));
    const problem = problems.find((found) => found !== null);
    const kept = this.#overlay?.config.backend.type;
    return problem && kept ? `${problem}; this host continues to use ${kept}` : (problem ?? undefined);
  }

  #findExternal(): ExternalVerdict {
    try {
      const inUse = this.#overlay?.host.external.addresses;
      return this.#modules.kernel.external({ ...this.#options.choice, inUse });
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return { ok: false, problem: error.message };
    }
  }

  /** A file that cannot be read is as good as none; writing it will tell. */
  #previous(): Subnets | null {
    try {
      return this.#released?.subnets ?? previousSubnets(this.#subnetFile.read() ?? "");
    } catch {
      return null;
    }
  }
}

/** True if the overlay has this configuration, key and addresses. Other properties of the interface may differ. */
function isSame(overlay: Overlay, config: NetworkConfig, host: BackendHost): boolean {
  const addresses = ({ networks, publicIps, external }: BackendHost): unknown => [
    publicIps,
    families.map((family) => networks[family] && external.addresses[family]),
  ];
  return (
    overlay.host.prepared === host.prepared &&
    isDeepStrictEqual([overlay.config, addresses(overlay.host)], [config, addresses(host)])
  );
}
