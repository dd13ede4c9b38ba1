/** Starts this host's packet filter once the cluster has an isolated service, and holds back replicas until it knows them. */
import { isIPv4 } from "node:net";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { sleep } from "../../../../base/sleep.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { networkText } from "../../../../network/core/cni/delegate.ts";
import { isolationTable } from "../../../../network/core/firewall/service-table.ts";
import { openLibc } from "../../../../network/host/netlink/libc.ts";
import { hasTable } from "../../../../network/host/service-routing.ts";
import type { OverlayAttacher } from "../../../../network/shell/cni/attacher.ts";
import type { NetworkModule } from "../../../../network/shell/module.ts";
import type { Admission } from "../../../replicas/driver/host/replica-host.ts";
import type { Directory } from "../../../rollout/controller/shell/directory.ts";
import type { FilterHost } from "../core/table.ts";
import type { Filter } from "./filter.ts";

interface Sources {
  readonly attacher: OverlayAttacher;
  readonly network: Pick<NetworkModule, "status">;
  readonly directory: Directory;
  /** The client URLs of the servers of a secured cluster. */
  readonly servers: () => readonly string[];
}

const admissionWaitMs = 5000;

export class IsolationOfAgent implements Admission {
  readonly #modules: { readonly clock: Clock; readonly logger: Logger };
  readonly #starts = new SharedRun(() => this.#start());
  #sources: Sources | null = null;
  #filter: Filter | null = null;
  #isNeeded = false;
  #membersChanged = Promise.withResolvers<void>();

  constructor(modules: { readonly clock: Clock; readonly logger: Logger }) {
    this.#modules = modules;
  }

  /** Call it once, when the network has started. */
  useOverlay(sources: Sources): void {
    this.#sources = sources;
    const { directory } = sources;
    const changed = (services: Iterable<string>, addresses: readonly string[]): void => {
      this.#isNeeded ||= [...services].some((name) => directory.members.services.get(name)?.networks.length);
      void (this.#filter?.update(addresses) ?? this.#starts.run());
      this.#membersChanged.resolve();
      this.#membersChanged = Promise.withResolvers();
    };
    directory.onMembersChange(changed);
    changed(directory.members.services.keys(), []);
  }

  async admit({ service, unit, address, isIsolated }: Parameters<Admission["admit"]>[0]): Promise<void> {
    const { clock } = this.#modules;
    // Without a quorum since the agent started, a replica restarts under the rules that the kernel has kept.
    if (
      this.#sources?.directory.revision === 0 &&
      (!isIsolated || hasTable(await openLibc(), isolationTable))
    )
      return;
    const isListed = (): boolean | undefined =>
      this.#sources?.directory.members.services
        .get(service)
        ?.replicas.some((member) => member.unit === unit && member.addresses.includes(address));
    for (const end = clock.now() + admissionWaitMs; !isListed(); ) {
      if (clock.now() >= end) throw unavailable("waiting for the leader to record its address");
      await Promise.race([this.#membersChanged.promise, sleep(clock, end - clock.now())]);
    }
    if (!isIsolated) return;
    this.#isNeeded = true;
    await this.#starts.run();
    await this.#filter?.update([]);
    if (this.#filter?.problem !== null) throw unavailable("this host cannot isolate it; see the agent's log");
  }

  async close(): Promise<void> {
    this.#sources = null;
    await this.#starts.run();
    await this.#filter?.close();
  }

  async #start(): Promise<void> {
    const sources = this.#sources;
    if (this.#filter || !sources?.directory.revision || !(this.#isNeeded || sources.attacher.hasSubnet()))
      return;
    try {
      const libc = await openLibc();
      if (!this.#isNeeded && !hasTable(libc, isolationTable)) return;
      const { Filter } = await import("./filter.ts");
      this.#filter = new Filter({
        ...this.#modules,
        libc,
        members: sources.directory.members,
        host: () => hostOf(sources),
      });
      await this.#filter.update([]);
    } catch (error) {
      this.#modules.logger.warn({ problem: messageOf(error) }, "failed to start the isolation of networks");
    }
  }
}

function hostOf({ attacher, network, servers }: Sources): FilterHost | null {
  const overlay = attacher.addresses();
  const backend = network.status().config?.backend ?? { type: "vxlan", port: null };
  const tunnelPort = backend.type === "vxlan" || backend.type === "udp" ? (backend.port ?? 8472) : null;
  return (
    overlay && {
      network: overlay.networks[0]!,
      gateway: overlay.gateways[0]!,
      subnets: overlay.subnets.map(networkText),
      tunnelPort,
      servers: servers()
        .map((url) => new URL(url).hostname)
        .filter(isIPv4),
    }
  );
}
