/** The overlay where the host can carry it, and an explained absence where it cannot: the agent lives on either way. */

import type { TunnelStatistics } from "../core/udp-tunnel/counters.ts";
import { probeNetwork } from "../host/probe.ts";
import { Firewall } from "./firewall.ts";
import { NetworkKeys } from "./keys.ts";
import type { NetworkModule, NetworkStatus } from "./module.ts";
import type { NetworkModules, NetworkOptions } from "./network.ts";
import { startNetworks } from "./networks.ts";
import type { NetworkFlags } from "./options.ts";
import { StoreView, type StoreViewSink } from "./store-view.ts";

export interface OpenNetwork extends NetworkModule {
  /** What the tunnels of the udp backend count, by device. */
  tunnels(): ReadonlyMap<string, TunnelStatistics>;
}

/** Probes, logs one line if the overlay is not possible here, else starts it. Owns the kernel port. */
export async function openNetwork(
  options: Omit<NetworkFlags, "mode"> & Pick<NetworkOptions, "machineId" | "restrictsIngress">,
  modules: Omit<NetworkModules, "kernel" | "firewall">,
): Promise<OpenNetwork> {
  const verdict = await probeNetwork(options, modules);
  if (!verdict.ok) return unavailableNetwork(verdict.problem, options, modules);
  const { kernel, tunnels, prepare } = verdict;
  const firewall = new Firewall(options.firewall, {
    ...modules,
    firewall: verdict.firewall,
  });
  const network = startNetworks(options.places, options, { ...modules, kernel, firewall, prepare });
  const withPath = (status: NetworkStatus): NetworkStatus => {
    const packetPath = tunnels.get(status.device ?? "")?.path;
    return packetPath ? { ...status, packetPath } : status;
  };
  return {
    ...network,
    status: () => withPath(network.status()),
    others: () => network.others().map(withPath),
    tunnels: () => tunnels.statistics(),
    async close() {
      await network.close();
      firewall.close();
      await kernel.close();
    },
  };
}

/** The network of a host that cannot run one. It is wanted only if a flag asks for it or the store has a configuration. */
export function unavailableNetwork(
  problem: string,
  options: Pick<NetworkFlags, "isRequested" | "places"> & Pick<NetworkOptions, "restrictsIngress">,
  modules: Pick<NetworkModules, "kv" | "clock" | "logger">,
): OpenNetwork {
  const { logger } = modules;
  const absent = absentNetwork(problem);
  const warn = (): void => logger.warn({ problem }, "overlay network disabled");
  if (options.isRequested) {
    warn();
    return absent;
  }
  logger.info({ reason: problem }, "overlay network disabled");
  /** Null until the store has been read. */
  let isConfigured: boolean | null = null;
  const sink: StoreViewSink = {
    configured(text) {
      if (text !== null && !isConfigured) warn();
      isConfigured = text !== null;
    },
    leased() {},
    rotated() {},
    setBack() {},
    problem() {},
  };
  const lifetime = new AbortController();
  const keys = new NetworkKeys(options.places[0].prefix);
  new StoreView({ keys }, { logger, sink }).follow(lifetime.signal, modules);
  return {
    ...absent,
    // `agent init` stores a configuration by default, so a secured host expects one.
    status: () => ({ ...absent.status(), isWanted: isConfigured ?? Boolean(options.restrictsIngress) }),
    close: async () => lifetime.abort(),
  };
}

/** A network that is off, and says why; null: because somebody wanted it so. */
export function absentNetwork(problem: string | null): OpenNetwork {
  return {
    others: () => [],
    status: () => ({
      name: "default",
      isWanted: true,
      config: null,
      subnet: null,
      subnet6: null,
      backend: null,
      device: null,
      mtu: null,
      publicIp: null,
      peers: [],
      problem,
    }),
    leases: () => [],
    explain: async () => null,
    leave: async () => true,
    tunnels: () => new Map(),
    close: async () => {},
  };
}
