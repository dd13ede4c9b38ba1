/** Everything that runs applications: units, and the subsystems of apps/ on top of them. */
import type { FastifyPluginAsync } from "fastify";
import { serveRoutes } from "../api/serve-routes.ts";
import { balancerRoutes } from "../apps/balancer/routes.ts";
import { BalancerOfAgent } from "../apps/balancer/shell/open.ts";
import { DnsOfAgent } from "../apps/dns/shell/open.ts";
import type { FetchTool, Tool } from "../apps/images/core/tools.ts";
import { IsolationOfAgent } from "../apps/isolation/shell/open.ts";
import { logRoutes } from "../apps/logs/routes.ts";
import type { LogStreams } from "../apps/logs/shell/streams.ts";
import type { PinnedImages } from "../apps/replicas/host/replica-host.ts";
import { secretRoutes } from "../apps/secrets/routes.ts";
import type { SecretUsers } from "../apps/secrets/shell/ports.ts";
import { serviceRoutes } from "../apps/services/api/routes.ts";
import { Directory } from "../apps/services/shell/directory.ts";
import { EventFeed } from "../apps/services/shell/event-feed.ts";
import type { PullPolicy } from "../apps/spec/image.ts";
import { uploadRoutes, volumeRoutes } from "../apps/volumes/api/routes.ts";
import { VolumeAccess } from "../apps/volumes/shell/access.ts";
import type { VolumeHosts } from "../apps/volumes/shell/ports.ts";
import { hex } from "../base/ids.ts";
import type { Clock, Logger } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import type { NetworkSource } from "../network/api/network.ts";
import type { OverlayAttacher } from "../network/shell/cni/attacher.ts";
import type { NetworkModule } from "../network/shell/module.ts";
import type { Server } from "../server/server-types.ts";
import type { KvClient } from "../store/kv.ts";
import { callerOf } from "../trust/api/respond.ts";
import type { Security } from "../trust/security.ts";
import type { FindHost, LeaderLocator, PassHolder } from "../units/shell/ports.ts";
import { openAlerts } from "../apps/alerts/open.ts";
import { type BackupsOfAgent, openBackups } from "../apps/backup/open.ts";
import { openCertificates } from "../apps/certificates/open.ts";
import { type ImagesOfAgent, openImagesOfAgent } from "../apps/images/open.ts";
import { openIngress } from "../apps/ingress/open.ts";
import type { LogsModules } from "../apps/logs/shell/open.ts";
import type { MetricsOfAgent } from "./metrics.ts";
import { openSecrets } from "../apps/secrets/open.ts";
import { openServices } from "../apps/services/open.ts";
import { openSessions } from "../apps/exec/shell/sessions.ts";
import { openUnits, type UnitsOfAgent } from "../apps/runtime/open.ts";
import { openUsage } from "../apps/usage/open.ts";
import { openVolumeHosts } from "../apps/volumes/open.ts";
import { backupMetrics, workloadMetrics } from "../apps/services/metrics.ts";

interface AppsModules {
  readonly machineId: string;
  readonly kv: KvClient;
  readonly server: Server | null;
  readonly leader: LeaderLocator;
  readonly security: Security | null;
  /** This agent's token in the store. */
  readonly storePass: PassHolder;
  readonly network: NetworkSource;
  /** How to connect to the client ports of other agents. */
  readonly tls: Dialing;
  readonly metrics: MetricsOfAgent;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when this host has handed over its units at an operator's request. */
  readonly left: () => Promise<void>;
}

export interface AppsOfAgent {
  readonly units: UnitsOfAgent;
  readonly dns: DnsOfAgent;
  readonly balancer: BalancerOfAgent;
  readonly backups: BackupsOfAgent;
  readonly images: ImagesOfAgent;
  readonly routes: readonly FastifyPluginAsync[];
  /** Call it once, when the network has started. */
  useOverlay(attacher: OverlayAttacher | null, network: NetworkModule): void;
  /** Ends the sessions and the requests that wait for events, which would delay a shutdown. */
  endWaits(): Promise<void>;
}

/** Nothing runs before `units.start`. */
export async function openApps(config: AgentConfig, modules: AppsModules): Promise<AppsOfAgent> {
  const { machineId, kv, server, leader, security, storePass, tls, metrics, scope, clock, logger } = modules;
  const { dataDir } = config;
  const { subnetFile } = config.network.places[0];
  const pass = {
    // A server's token never expires, and needs no space in the store.
    header: () => server?.httpAuthority.agentPass() ?? storePass.header(),
    renew: () => storePass.renew(),
  };
  const shell = { kv, leader, pass, tls, scope, clock, logger };

  const dns = new DnsOfAgent(
    {
      isEnabled: config.servesDns,
      startsForSkydns: config.servesSkydnsAlone,
      isSecured: security !== null,
      dataDir,
      subnetFile,
    },
    { kv, clock, logger },
  );
  const { secrets, fetchSecrets, machineOf } = openSecrets({ machineId }, { kv, security, clock });
  const hosts = (): Promise<VolumeHosts> => volumeHosts.hosts();
  const pinnedImages = async (): Promise<PinnedImages> => (await images.images()).puller;
  const fetchTool =
    (tool: Tool): FetchTool =>
    async (image, signal) =>
      (await images.images()).tools.fetch(tool, image, signal);
  const lookUpImage = server
    ? (image: string, pull?: PullPolicy, isDryRun?: boolean) => images.lookUp(image, pull, isDryRun)
    : undefined;
  const services = openServices(config, {
    ...{ ...shell, server, secrets, lookUpImage },
    volumeHosts: hosts,
    findVolumes: async (): Promise<void> => (await volumes.local())?.find(),
    joinedHosts: async () => security?.hostAddresses() ?? [],
    lacksClusterKey: security === null,
  });
  const isolation = new IsolationOfAgent({ clock, logger: logger.child({ module: "isolation" }) });
  const checks = { passed: 0, failed: 0 };
  workloadMetrics(metrics.registry, { cluster: () => services.cluster, checks, dns, clock });
  const units = await openUnits(
    config,
    { machineId, memberId: server ? hex(server.identity.memberId) : "" },
    {
      ...{
        ...shell,
        fetchSecrets,
        dns,
        admission: isolation,
        checks,
        images: pinnedImages,
        left: modules.left,
      },
      findHost: security && server ? await openHostIdentities(config, shell) : undefined,
      startController: (context) => services.startController(context),
    },
  );
  const directory = new Directory(units.module.view);
  const balancer = new BalancerOfAgent(
    { subnetFile, isEnabled: config.cniSocket !== null && process.geteuid?.() === 0 },
    { directory, units: units.module, clock, logger: logger.child({ module: "balancer" }) },
  );
  scope.defer(() => balancer.close());
  scope.defer(() => isolation.close());
  scope.defer(() => dns.close());
  const ingress = openIngress(
    { ...config, machineId },
    {
      ...shell,
      security,
      secrets,
      services,
      units,
      directory,
      balancer,
      fetchImage: fetchTool("haproxy"),
      registry: metrics.registry,
    },
  );
  const events = new EventFeed(units.module.view, clock);
  const streams = lazyLogStreams(
    { ...config, machineId },
    { units: units.module, security, pass: storePass, tls, scope, clock },
  );
  const sessions = openSessions(
    { ...config, machineId },
    { units, services, security, pass: storePass, tls, clock, logger },
  );
  const volumeHosts = openVolumeHosts(
    { name: config.name, machineId },
    { units, security, images: pinnedImages, pass: storePass, tls, scope, clock, logger },
  );
  const volumes = new VolumeAccess({ services, hosts, pass, tls, signal: scope.signal });
  const images: ImagesOfAgent = openImagesOfAgent(
    { ...config, machineId },
    {
      ...{ ...shell, server, security, secrets, services, units: units.module, pass: storePass },
      isToolImage: (tool, name) => (tool === "haproxy" ? ingress : backups).usesImage(name),
      findBackup: (digest) => backups.findImageBackup(digest),
    },
  );
  const backups: BackupsOfAgent = await openBackups(
    { ...config, machineId },
    {
      ...shell,
      server,
      secrets,
      services,
      volumes,
      units,
      calls: volumeHosts.calls,
      fetchImage: fetchTool("restic"),
      withImages: images.backUp,
    },
  );
  backupMetrics(metrics.registry, async () => services.cluster && backups.status());
  const users: SecretUsers = {
    usersOf: (name) => services.call("usersOfSecret", name),
    roll: async (name) => (await services.call("rollSecret", name)).changes,
  };

  return {
    units,
    dns,
    balancer,
    backups,
    images,
    routes: [
      ...units.routes,
      serveRoutes(serviceRoutes, {
        leader: services,
        events,
        userOf: (request) => (security ? callerOf(request) : undefined),
      }),
      serveRoutes(volumeRoutes, { volumes }),
      serveRoutes(uploadRoutes, { volumes }),
      volumeHosts.routes,
      sessions.routes,
      ingress.routes,
      ...backups.routes,
      ...images.routes,
      openCertificates({
        secrets,
        services,
        view: units.module.view,
        metrics: metrics.registry,
        clock,
        logger,
      }),
      openUsage(
        { ...config, machineId },
        {
          ...shell,
          units,
          services,
          security,
          routes: ingress.traffic,
          pass: storePass,
          registry: metrics.registry,
        },
      ),
      openAlerts({ kv, server, security, secrets, services, units: units.module, clock, logger }),
      serveRoutes(secretRoutes, { kv, secrets, users, machineOf }),
      serveRoutes(balancerRoutes, { balancer, network: modules.network }),
      serveRoutes(logRoutes, { streams }),
    ],
    useOverlay(attacher, network) {
      if (attacher) isolation.useOverlay({ attacher, directory, network });
      units.useOverlay(attacher);
      balancer.useOverlay(attacher, () => network.status());
      ingress.useOverlay(attacher);
      dns.useOverlay({ attacher, directory, network, units: units.module, balancer });
    },
    endWaits() {
      events.release();
      return sessions.close();
    },
  };
}

async function openHostIdentities(
  config: AgentConfig,
  modules: { kv: KvClient; scope: Scope; clock: Clock; logger: Logger },
): Promise<FindHost> {
  const { HostIdentities } = await import("../trust/shell/host-identities.ts");
  const hosts = new HostIdentities({ networkPrefix: config.network.places[0].prefix }, modules);
  modules.scope.defer(() => hosts.close());
  return (machineId) => hosts.find(machineId);
}

function lazyLogStreams(
  config: AgentConfig & { readonly machineId: string },
  modules: LogsModules,
): () => Promise<LogStreams> {
  let streams: Promise<LogStreams> | null = null;
  return () =>
    (streams ??= import("../apps/logs/shell/open.ts").then(({ openLogStreams }) => openLogStreams(config, modules)));
}
