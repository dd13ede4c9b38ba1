/** The overlay of this agent. It starts last, so the parts that show or use it get this object before. */
import type { Clock, Logger, Random } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import type { OverlayListener } from "../cluster/context.ts";
import { PeerPings } from "../network/shell/check/peer-pings.ts";
import { openCni } from "../network/shell/cni/open.ts";
import type { NetworkModule } from "../network/shell/module.ts";
import { absentNetwork, type OpenNetwork, openNetwork } from "../network/shell/open.ts";
import { NetworkOperator } from "../network/shell/operator.ts";
import type { KvClient } from "../store/state/kv.ts";
import type { AgentConfig } from "./config/config.ts";
import type { MetricsOfAgent } from "./metrics.ts";

interface NetworkModules {
  readonly machineId: string;
  readonly kv: KvClient;
  readonly metrics: MetricsOfAgent;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly admit?: () => Promise<string | null>;
  readonly fatal: (error: unknown) => void;
}

export class NetworkOfAgent {
  readonly #config: AgentConfig;
  readonly #modules: NetworkModules;
  #network: OpenNetwork | null = null;
  /** Null until it has started. */
  readonly current = (): NetworkModule | null => this.#network;
  readonly operator: NetworkOperator;

  constructor(config: AgentConfig, modules: NetworkModules) {
    this.#config = config;
    this.#modules = modules;
    this.operator = new NetworkOperator({ ...modules, network: this.current });
  }

  /** Calls `opened` once, with null if containers cannot be attached on this host. */
  async start(opened: OverlayListener): Promise<void> {
    const { metrics, scope, clock, logger } = this.#modules;
    const network = await this.#open();
    this.#network = metrics.network = network;
    metrics.overlay = new PeerPings({
      ...this.#modules,
      network: this.current,
      roundTrips: metrics.overlayRoundTrips,
    });
    const cni = { socket: this.#config.cniSocket, subnetFile: this.#config.network.places[0].subnetFile };
    scope.defer(await openCni(cni, { clock, logger, opened: (attacher) => opened(attacher, network) }));
  }

  /** Gives up this host's subnet. */
  async leave(): Promise<void> {
    if ((await this.#network?.leave()) === false)
      this.#modules.logger.warn(
        {},
        "failed to delete the subnet lease; other hosts accept this host's WireGuard key until it expires",
      );
  }

  async #open(): Promise<OpenNetwork> {
    const { mode, ...options } = this.#config.network;
    if (mode === "off") return absentNetwork(null);
    const { machineId, scope, logger } = this.#modules;
    const network = await openNetwork(
      { ...options, machineId, restrictsIngress: Boolean(this.#config.adminSocket) },
      { ...this.#modules, logger: logger.child({ module: "network" }) },
    );
    scope.defer(() => network.close());
    return network;
  }
}
