/** Connects the volume operations to this host's replicas and to the other hosts. Their code is loaded at the first use. */
import { existsSync } from "node:fs";
import { messageOf } from "../../../base/errors.ts";
import { ExtensionPoint } from "../../../base/extension-point.ts";
import { type Lazy, lazy } from "../../../base/lazy.ts";
import type { AgentHost } from "../../../host/agent-client.ts";
import { Commands } from "../../../host/command/commands.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { DeployExtensions } from "../../deploy/services/open.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import type { LeaderCommands } from "../../rollout/controller/shell/leader-commands.ts";
import { hostChannelRoutes, hostVolumeRoutes } from "./api/host-routes.ts";
import { uploadRoutes, volumeRoutes } from "./api/routes.ts";
import type { HostVolumes } from "./host/host-volumes.ts";
import type { PauseWriters } from "./host/instant-export.ts";
import { VolumeAccess } from "./shell/access.ts";
import type { HostCalls } from "./shell/host-calls.ts";
import type { VolumeOperations } from "./shell/operations.ts";
import type { RemoteVolumeHosts } from "./shell/remote-hosts.ts";
import type { Peers, PeersModules } from "./standby/channel/peers.ts";
import { openPairs } from "./standby/open.ts";
import type { Pairs } from "./standby/shell/pairs.ts";
import type { PeerCalls } from "./standby/shell/peer-ports.ts";

export interface OpenVolumes {
  readonly volumes: LeaderCommands<VolumeOperations>;
  /** For other internal routes that respond with `respond`. */
  readonly hostCalls: () => Promise<HostCalls>;
  /** Backups provide it, because their pauses and those of exports must not overlap. */
  readonly pauseWriters: ExtensionPoint<PauseWriters>;
  /**
   * The first call also fetches the hosts' addresses, so make it while the servers are up. The calls work until the `beforeDrain` hooks
   * that were added after this one have returned.
   */
  readonly peers: () => Promise<PeerCalls>;
}

/** A deploy does not wait longer for a host to look at its paths. */
const pathCheckMs = 4000;

export function openVolumes(context: AppsContext & DeployExtensions): OpenVolumes {
  const { machineId, services, leaderPass, tls, scope } = context;
  const { replicas } = context.runtime;
  if (existsSync(replicas.root))
    replicas
      .directories()
      .then((directories) => directories.recover())
      .catch((error: unknown) =>
        context.logger.warn({ problem: messageOf(error) }, "failed to delete an unfinished volume transfer"),
      );
  const pauseWriters = new ExtensionPoint<PauseWriters>();
  const open = lazy(() => load(context, (...request) => pauseWriters.get()(...request), pairs));
  const peers: Lazy<Peers> = lazy(() =>
    loadPeers(context, { handlers: () => pairs(), rounds: async () => (await open()).own.directRounds }),
  );
  context.beforeDrain(async () => (await peers.opened?.catch(() => null))?.channel.close());
  const pairs = openPairs(context, peers);
  const hosts = async (): Promise<RemoteVolumeHosts> => (await open()).hosts;
  const volumes = new VolumeAccess({ services, hosts, pass: leaderPass, tls, signal: scope.signal });
  context.volumeSearch.provide({
    findVolumes: async () => (await volumes.leader.local())?.find(),
    measureVolumes: async (wanted) => (await volumes.leader.local())?.measure(wanted),
    removeVolume: async (...request) => (await volumes.leader.local())?.removeFor(...request),
    prepareStandby: async (...request) => (await volumes.leader.local())?.standbys.beforeDeploy(...request),
    failoverObstacle: async (project) =>
      (await volumes.leader.local())?.standbys.failoverObstacle(project) ?? null,
    drillCopy: async (...request) =>
      (await volumes.leader.local())?.standbys.drillCopy(...request) ?? new Map(),
    saveImageData: async (...request) => (await hosts()).saveImageData(...request),
    async hasFiles(machine, paths) {
      const [remote, signal] = [await hosts(), AbortSignal.timeout(pathCheckMs)];
      const results: (boolean | null)[] = [];
      for (const path of paths) results.push(await remote.hasFiles(machine, path, signal).catch(() => null));
      return results;
    },
  });
  context.security?.onRemoval?.((host) => volumes.handOver(host, context.units.view.registry));
  context.serve(
    serveRoutes(volumeRoutes, { volumes, leader: volumes.leader }),
    serveRoutes(uploadRoutes, { volumes, leader: volumes.leader }),
    serveRoutes(hostVolumeRoutes, {
      async serve(request, reply) {
        const { serveOperation } = await import("./host/serve.ts");
        return serveOperation(request, reply, { machineId, hosts: await hosts() });
      },
    }),
    serveRoutes(hostChannelRoutes, {
      accept: async (...request) => (await peers()).channel.accept(...request),
    }),
  );
  const hostCalls = async (): Promise<HostCalls> => (await open()).calls;
  return { volumes: volumes.leader, hostCalls, pauseWriters, peers };
}

async function loadPeers(
  context: AppsContext,
  modules: Pick<PeersModules, "handlers" | "rounds">,
): Promise<Peers> {
  const { Peers } = await import("./standby/channel/peers.ts");
  const { machineId, security } = context;
  const findHost = security?.findHost ?? (await loadAddresses(context));
  // This fetches the list, which may be out of reach when the first call is made.
  findHost(machineId).catch(() => {});
  return new Peers(
    { machineId },
    { ...modules, findHost, logger: context.logger.child({ module: "volumes" }) },
  );
}

async function loadAddresses(context: AppsContext): Promise<(machine: string) => Promise<AgentHost | null>> {
  const { Addresses } = await import("./standby/channel/addresses.ts");
  const { runtime, tls, clock, logger } = context;
  const addresses = new Addresses(`${runtime.runDirectory}.hosts`, {
    list: context.hostAddresses,
    clock,
    logger,
  });
  return async (machine) => {
    const address = await addresses.find(machine);
    return address ? { ...address, tls } : null;
  };
}

async function load(
  context: AppsContext,
  pauseWriters: PauseWriters,
  pairs: () => Promise<Pairs>,
): Promise<{ hosts: RemoteVolumeHosts; calls: HostCalls; own: HostVolumes }> {
  const { HostCalls } = await import("./shell/host-calls.ts");
  const { hostName } = await import("../../rollout/controller/core/observe.ts");
  const { HostVolumes } = await import("./host/host-volumes.ts");
  const { RemoteVolumeHosts } = await import("./shell/remote-hosts.ts");
  const { config, machineId, units, clock, scope } = context;
  const { replicas, cluster, images } = context.runtime;
  const nameOf = (machine: string): string => {
    const { cluster: leader } = context.services;
    return leader ? hostName(machine, leader) : machine;
  };
  const calls = new HostCalls({
    pass: context.storePass,
    kept: context.keptConnections,
    hosts: context.hostAddresses,
    nameOf,
  });
  const own = new HostVolumes({
    replicas,
    cluster,
    clock,
    pauseWriters,
    grantReport: async (project) => (await pairs()).grantReport(project),
    signal: scope.signal,
    directories: await replicas.directories(),
    images: images.get(),
    imageChecker: context.runtime.imageChecker,
    hasExternalEtcd: context.config.store.type === "etcd",
    commands: new Commands(),
    logger: context.logger.child({ module: "volumes" }),
    reached: (revision) => units.view.reached(revision),
  });
  const servers = async (): Promise<string[]> =>
    (await units.machines().catch(() => [])).flatMap(({ id, memberId }) => (memberId ? [id] : []));
  return {
    calls,
    own,
    hosts: new RemoteVolumeHosts({ name: config.name, machineId }, { own, calls, servers }),
  };
}
