/** Opens this host's units, with the driver that runs replicas. A host that cannot run any still serves the units API. */

import type { FastifyPluginAsync } from "fastify";
import { messageOf } from "../../../base/errors.ts";
import { ExtensionPoint } from "../../../base/extension-point.ts";
import { highestFormat } from "../../../base/format.ts";
import { hex } from "../../../base/ids.ts";
import { lazy } from "../../../base/lazy.ts";
import { agentVersion } from "../../../base/version.ts";
import type { AgentContext } from "../../../cluster/context.ts";
import type { AgentSettings } from "../../../cluster/settings.ts";
import { localUnitsStatus, type UnitsStatusSource, unitsStatus } from "../../../cluster/status/units.ts";
import type { HostAddress } from "../../../cluster/trust/security.ts";
import { KeptConnections } from "../../../host/kept-connections.ts";
import { addressForOthers } from "../../../host/primary-address.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { OverlayAttacher } from "../../../network/shell/cni/attacher.ts";
import { engineRoutes } from "../../../units/api/peer.ts";
import { fleetApi } from "../../../units/api/plugin.ts";
import { machineRoutes, unitRoutes } from "../../../units/api/routes.ts";
import { fleetVersion } from "../../../units/api/version.ts";
import type { UnitDriver } from "../../../units/core/driver.ts";
import type { HostsService } from "../../../units/core/service.ts";
import type { EngineCompanion, EngineContext } from "../../../units/shell/engine-companion.ts";
import { incarnationOf } from "../../../units/shell/incarnation.ts";
import { NodePeerHttp } from "../../../units/shell/peer-http.ts";
import type { FindHost, WatchedHosts } from "../../../units/shell/ports.ts";
import { UnitsModule } from "../../../units/shell/units.ts";
import { writeNeedrestartConfig } from "../../../units/systemd/needrestart.ts";
import type { LeaderAccess } from "../../deploy/services/shell/leader-access.ts";
import { Directory } from "../../rollout/controller/shell/directory.ts";
import type { TimelineStore } from "../../rollout/timeline/shell/store.ts";
import { volumesDirectory } from "../../spec/model/volumes.ts";
import type { ClusterView } from "../driver/core/volume-gate.ts";
import { Freezer, freezerHostOf } from "../driver/host/freezer.ts";
import { LocalReplicas } from "../driver/host/local-replicas.ts";
import { watchOffer } from "../driver/host/offer.ts";
import {
  type DriverProbe,
  embeddedOptions,
  openUnitDriver,
  replicaOptions,
  unitsStopWithAgent,
  usesSystemd,
} from "../driver/host/open-driver.ts";
import { ReplicaDriver } from "../driver/host/replica-driver.ts";
import type {
  Admission,
  CheckCounts,
  ClusterDns,
  ImageChecker,
  PinnedImages,
  StoreAccess,
} from "../driver/host/replica-host.ts";
import { isSoleWriter } from "./core/sole-writer.ts";
import { switchoverOf } from "./core/switchover.ts";

/** Systemd gives a service 90 s to stop, unless it is told otherwise. */
const leaveMs = 60_000;

export interface Runtime extends UnitsStatusSource {
  readonly replicas: LocalReplicas;
  readonly cluster: ClusterView;
  readonly driver: "systemd" | "embedded";
  /** The embedded driver's cgroup. Null under systemd. */
  readonly groupName: string | null;
  /** The directory of the replicas' files. Other subsystems add a suffix for theirs. */
  readonly runDirectory: string;
  readonly controller: ExtensionPoint<(context: EngineContext) => EngineCompanion>;
  readonly dns: ExtensionPoint<ClusterDns>;
  readonly admission: ExtensionPoint<Admission>;
  readonly storeAccess: ExtensionPoint<StoreAccess>;
  readonly images: ExtensionPoint<() => Promise<PinnedImages>>;
  readonly imageChecker: () => Promise<ImageChecker>;
  readonly checks: Readonly<CheckCounts>;
  /** For the ports that serve only fleet's API. */
  readonly fleetRoutes: readonly FastifyPluginAsync[];
  /** Hands over the units if this host is to leave, or shuts down. Call it before the agent is closed. */
  beforeStop(): Promise<void>;
  /** Applies the settings that can change while units run: metadata and this machine's address. */
  reconfigure(config: AgentSettings): void;
  /** See UnitDriver. Undefined under systemd. */
  shimsOf(unit: string): readonly number[] | undefined;
}

interface Opened {
  readonly units: UnitsModule;
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly keptConnections: KeptConnections;
  /** A secured cluster uses the addresses that hosts joined with, and never a URL from a worker's report. Rejects with AgentError. */
  hostAddresses(): Promise<(Omit<HostAddress, "url"> & { readonly url: string | undefined })[]>;
}

/** The context of the subsystems that are opened after the services. */
export interface AppsContext extends AgentContext, Opened {
  readonly services: LeaderAccess;
  readonly timeline: TimelineStore;
}

interface Context extends AgentContext {
  readonly fetchSecrets: (unit: string) => Promise<ReadonlyMap<string, Uint8Array>>;
  readonly ingressUnit: { share(driver: UnitDriver): UnitDriver; leave(): Promise<void> };
}

export async function openRuntime(context: Context): Promise<Opened> {
  const { config, machineId, kv, leader, server, security, tls, fetchSecrets, ingressUnit, scope, clock } =
    context;
  const logger = context.logger.child({ module: "units" });
  const options = { machineId, memberId: server ? hex(server.identity.memberId) : "" };
  const checks = { passed: 0, failed: 0 };
  const points: Pick<Runtime, "controller" | "dns" | "admission" | "storeAccess" | "images"> = {
    controller: new ExtensionPoint(),
    dns: new ExtensionPoint(),
    admission: new ExtensionPoint(),
    storeAccess: new ExtensionPoint(),
    images: new ExtensionPoint(),
  };
  const overlay = Promise.withResolvers<OverlayAttacher | null>();
  context.onOverlay(overlay.resolve);
  const replicas = replicaOptions(config.dataDir, (await usesSystemd(config)) ? "systemd" : "embedded");
  const cluster: ClusterView = {
    machine: options.machineId,
    get registry() {
      return units.view.registry;
    },
    isSoleWriter: (service, version, path) => isSoleWriter(units.view.registry, service, version, path),
  };
  const freezer = new Freezer(freezerHostOf(replicas, clock));
  const local = new LocalReplicas(volumesDirectory, cluster, freezer);
  const imageChecker = lazy(async () => {
    const { ImageIntegrity } = await import("../driver/host/image-integrity.ts");
    return new ImageIntegrity({ clock, logger });
  });
  const replicaModules = {
    imageChecker,
    local,
    cluster,
    clock,
    logger,
    overlay: overlay.promise,
    fetchSecrets,
    checks,
    hasExternalEtcd: config.store.type === "etcd",
    storeAccess: () => points.storeAccess.get(),
    images: () => points.images.get()(),
    admission: { admit: (replica) => points.admission.get().admit(replica) } satisfies Admission,
    dns: {
      get isExpected() {
        return points.dns.get().isExpected;
      },
      nameservers: () => points.dns.get().nameservers(),
    },
  };
  let manager: UnitDriver | undefined;
  const openDriver = async (isFirst: boolean): Promise<DriverProbe> => {
    const opened = await openUnitDriver({ ...config, ...options, isFirst }, { clock, logger });
    if (!opened.driver) return opened;
    manager = opened.driver;
    if (replicas.driver === "systemd")
      await writeNeedrestartConfig().catch((error: unknown) =>
        logger.warn({ problem: messageOf(error) }, "cannot exempt the cluster's units from needrestart"),
      );
    return {
      driver: new ReplicaDriver(replicas, { ...replicaModules, inner: ingressUnit.share(opened.driver) }),
    };
  };
  const probe = await openDriver(true);
  let problem = probe.driver === null && config.units !== "off" ? probe.reason : null;
  if (problem !== null) logger.warn({ problem }, "cannot run units on this host");
  const reopenDriver = async (): Promise<UnitDriver | null> => {
    const { driver } = await openDriver(false);
    if (driver) problem = null;
    return driver;
  };
  const mayHaveDriver = probe.driver !== null || probe.mayCome === true;
  const http = new NodePeerHttp({ ...context, pass: context.leaderPass });
  scope.defer(() => http.close());
  const units: UnitsModule = new UnitsModule(
    {
      ...options,
      version: agentVersion,
      knownFormat: highestFormat,
      clientUrl: config.advertiseClientUrls[0]!,
      ...incarnationOf(config.dataDir),
      name: config.name,
      primaryIp: addressOf(config),
      metadata: config.metadata,
      agentTtlMs: config.agentTtlMs,
    },
    {
      kv,
      leader,
      clock,
      ...(security && server && (await openHostIdentities(context))),
      checkIns: security?.checkIns,
      guard: context.guard,
      startController: (engine) => points.controller.get()(engine),
      driver: probe.driver,
      ...(mayHaveDriver && { reopenDriver }),
      logger,
      http,
    },
  );
  scope.defer(() => units.close());
  units.view.onChange(() => local.changed());
  if (mayHaveDriver) scope.defer(watchOffer(replicas, replicaModules, (offer) => units.describe({ offer })));
  const fleetRoutes = [fleetApi({ version: fleetVersion }, { units }), serveRoutes(unitRoutes, { units })];
  let leaving: Promise<void> | null = null;
  const leave = (): Promise<void> => {
    freezer.isLeaving = true;
    leaving ??= units
      .leave(leaveMs, () => switchoverOf(units.view.registry, machineId))
      .finally(() => ingressUnit.leave());
    return leaving;
  };
  const hosts: HostsService = {
    leave: (how) => (how?.keepsRunning ? leave() : leave().then(context.left)),
    forgetMachine: (id) => units.forgetMachine(id),
  };
  context.serve(...fleetRoutes, serveRoutes(engineRoutes, { units }), serveRoutes(machineRoutes, { hosts }));
  const runtime: Runtime = {
    ...points,
    imageChecker,
    replicas: local,
    cluster,
    checks,
    driver: replicas.driver,
    runDirectory: replicas.runDirectory,
    groupName: replicas.driver === "systemd" ? null : embeddedOptions({ ...config, machineId }).groupName,
    get problem() {
      return problem;
    },
    fleetRoutes,
    async beforeStop() {
      if (mayHaveDriver && (config.onStop === "leave" || (await unitsStopWithAgent(config)))) await leave();
    },
    reconfigure(next) {
      units.describe({ primaryIp: addressOf(next), metadata: next.metadata });
    },
    shimsOf: (unit) => manager?.shimsOf?.(unit),
    localStatus: () => localUnitsStatus(units, machineId),
    status: () => unitsStatus(units),
  };
  const directory = new Directory(units.view, { clock, fraction: Math.random() });
  scope.defer(() => directory.close());
  const keptConnections = new KeptConnections();
  scope.defer(() => keptConnections.close());
  return {
    units,
    runtime,
    directory,
    keptConnections,
    async hostAddresses() {
      if (security) return security.hostAddresses();
      const machines = await units.machines({ withLost: true });
      return machines.map(({ id, name, clientUrl }) => ({ name, machineId: id, url: clientUrl, tls }));
    },
  };
}

async function openHostIdentities(
  context: AgentContext,
): Promise<{ findHost: FindHost; joined: WatchedHosts }> {
  const { HostIdentities } = await import("../../../cluster/trust/shell/host-identities.ts");
  const hosts = new HostIdentities({ networkPrefix: context.config.network.places[0].prefix }, context);
  context.scope.defer(() => hosts.close());
  return { findHost: (machineId) => hosts.find(machineId), joined: hosts };
}

/** The address that other machines show for this one (fleet.md 1.3, primaryIP). */
function addressOf(config: AgentSettings): string {
  const advertised = new URL(config.advertiseClientUrls[0]!).hostname;
  return config.network.publicIps.ipv4 ?? addressForOthers(advertised);
}
