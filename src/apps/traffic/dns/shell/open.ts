/** Starts this host's DNS server once the cluster has a service or a SkyDNS key. Until then it is not loaded, and port 53 stays free. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { addressBytes, addressText, baseOf } from "../../../../network/core/address.ts";
import { skydnsPrefix } from "../../../../network/core/skydns-prefix.ts";
import { type OverlayAttacher, readOverlayAddresses } from "../../../../network/shell/cni/attacher.ts";
import type { NetworkModule } from "../../../../network/shell/module.ts";
import { followPrefix } from "../../../../store/client/follow-prefix.ts";
import type { KvClient } from "../../../../store/state/kv.ts";
import type { UnitsModule } from "../../../../units/shell/units.ts";
import { searchDomainsOf } from "../../../replicas/driver/core/resolver.ts";
import type { ClusterDns } from "../../../replicas/driver/host/replica-host.ts";
import type { Directory } from "../../../rollout/controller/shell/directory.ts";
import { domainsOf } from "../core/skydns-policy.ts";
import type { DnsPlace, DnsServer } from "./server.ts";

export interface DnsOfAgentOptions {
  readonly isEnabled: boolean;
  readonly startsForSkydns: boolean;
  /** In a cluster created by `agent init`, applications get credentials for /skydns/. */
  readonly isSecured: boolean;
  readonly dataDir: string;
  readonly subnetFile: string;
}

export interface DnsSources {
  readonly attacher: OverlayAttacher | null;
  readonly directory: Directory;
  readonly network: Pick<NetworkModule, "status">;
  readonly units: Pick<UnitsModule, "machineAddresses">;
  readonly balancer: { readonly isBalancing: boolean };
}

interface DnsOfAgentModules {
  readonly kv: KvClient;
  readonly clock: Clock;
  readonly logger: Logger;
}

const resolverFile = "/etc/resolv.conf";

export class DnsOfAgent implements ClusterDns {
  readonly #options: DnsOfAgentOptions;
  readonly #modules: DnsOfAgentModules;
  readonly #stateDirectory: string;
  readonly #sources = Promise.withResolvers<DnsSources | null>();
  #starting: Promise<void> | null = null;
  #server: DnsServer | null = null;
  #problem: string | null = null;
  #skydns: { close(): void } | null = null;
  #unwatch: (() => void) | undefined;

  constructor(options: DnsOfAgentOptions, modules: DnsOfAgentModules) {
    this.#options = options;
    this.#modules = { ...modules, logger: modules.logger.child({ module: "dns" }) };
    this.#stateDirectory = join(options.dataDir, "dns");
  }

  /** Why the server is needed but not running, or null. */
  get problem(): string | null {
    return this.#server?.problem ?? this.#problem;
  }

  /** Null until the server is needed. */
  get isUp(): boolean | null {
    return this.problem !== null ? false : this.#server && true;
  }

  get queries(): DnsServer["queries"] | undefined {
    return this.#server?.queries;
  }

  get isExpected(): boolean {
    return this.#options.isEnabled && process.geteuid?.() === 0 && this.#place() !== null;
  }

  async nameservers(): Promise<readonly string[]> {
    if (!this.isExpected) return [];
    await this.#start();
    return (await this.#server?.nameservers()) ?? [];
  }

  /** Call it once, when the network has started. */
  useOverlay(sources: DnsSources): void {
    const { attacher, directory } = sources;
    const isOn = this.#options.isEnabled && attacher !== null;
    this.#sources.resolve(isOn ? sources : null);
    if (!isOn) return;
    const check = (): void => {
      if (this.#starting || !attacher.hasSubnet()) return;
      if (directory.services.size > 0 || existsSync(this.#stateDirectory)) void this.#start();
      else if (this.#options.startsForSkydns) this.#skydns ??= this.#awaitSkydnsKey();
    };
    directory.onChange(check);
    this.#unwatch = attacher.onChange(() => (this.#server ? void this.#server.refresh() : check()));
    check();
  }

  async close(): Promise<void> {
    this.#sources.resolve(null);
    this.#unwatch?.();
    this.#skydns?.close();
    this.#starting ??= Promise.resolve();
    await this.#starting;
    await this.#server?.close();
  }

  /** Failures are not logged: a cluster that does not use SkyDNS need not allow the read. */
  #awaitSkydnsKey(): { close(): void } {
    const found = (keys: readonly unknown[]): void => void (keys.length > 0 && this.#start());
    return followPrefix(
      { prefix: skydnsPrefix, recovery: "resume", backoffMs: { first: 500, max: 30_000 } },
      { ...this.#modules, follower: { reset: found, change: found, failed: () => {} } },
    );
  }

  #start(): Promise<void> {
    this.#starting ??= this.#open().catch((error: unknown) => {
      this.#problem = messageOf(error);
      this.#modules.logger.warn({ problem: this.#problem }, "failed to start the DNS server");
    });
    return this.#starting;
  }

  async #open(): Promise<void> {
    const sources = await this.#sources.promise;
    if (!sources) return;
    const { directory, network, units, balancer } = sources;
    this.#skydns?.close();
    const { DnsServer } = await import("./server.ts");
    this.#server = new DnsServer(
      { stateDirectory: this.#stateDirectory, resolverFile, port: 53 },
      {
        ...this.#modules,
        directory,
        machines: async () =>
          (await units.machineAddresses()).map(({ name, primaryIp }) => ({ name, address: primaryIp })),
        ...(this.#options.isSecured && { searchDomains: hostSearchDomains }),
        place: () => this.#place(),
        peers: () => network.status().peers.flatMap(({ subnet }) => gatewayOf(subnet)),
        isBalancing: () => balancer.isBalancing,
      },
    );
    await this.#server.start();
  }

  #place(): DnsPlace | null {
    const overlay = readOverlayAddresses(this.#options.subnetFile);
    return overlay?.gateways[0]
      ? { gateway: overlay.gateways[0], subnet: overlay.subnets[0], networks: overlay.networks }
      : null;
  }
}

function hostSearchDomains(): string[] {
  return domainsOf(searchDomainsOf(readOrEmpty(resolverFile)).join(" "));
}

/** The first address of a subnet. */
function gatewayOf(subnet: string): string[] {
  const bytes = addressBytes(baseOf(subnet));
  return bytes ? [addressText(bytes.with(-1, bytes.at(-1)! | 1))] : [];
}
