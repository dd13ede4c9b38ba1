/** Connects the service controller to the rest of the agent. */

import { utf8 } from "../../../base/bytes.ts";
import { ExtensionPoint } from "../../../base/extension-point.ts";
import type { AgentContext } from "../../../cluster/context.ts";
import { ServiceError } from "../../../cluster/records/core/service-error.ts";
import { serversOf } from "../../../cluster/trust/security.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import { networkConfigKey } from "../../../network/api/network-config.ts";
import { NodePeerHttp } from "../../../units/shell/peer-http.ts";
import type { UnitsModule } from "../../../units/shell/units.ts";
import { type WorkloadSources, workloadMetrics } from "../../rollout/controller/metrics.ts";
import type { ControllerModules } from "../../rollout/controller/shell/controller.ts";
import type { TimelineStore } from "../../rollout/timeline/shell/store.ts";
import { serviceCommands } from "./api/commands.ts";
import { operationRoutes } from "./api/operation-routes.ts";
import { serviceRoutes } from "./api/routes.ts";
import { roleProblem } from "./core/role-constraints.ts";
import type { OperationPorts, VolumePorts } from "./shell/deploys.ts";
import { EventFeed } from "./shell/event-feed.ts";
import { LeaderAccess } from "./shell/leader-access.ts";

interface Context extends AgentContext {
  readonly units: UnitsModule;
  readonly timeline: TimelineStore;
  readonly valuesKey: ControllerModules["valuesKey"];
  readonly runtime: Pick<WorkloadSources, "checks"> & {
    readonly controller: ExtensionPoint<LeaderAccess["startController"]>;
  };
  readonly secrets: OperationPorts["secrets"] & {
    currentVersions: OperationPorts["secretVersions"];
    has: OperationPorts["hasSecret"];
  };
}

/** What a deploy asks of the volumes and the images. */
export interface DeployExtensions {
  readonly volumeSearch: ExtensionPoint<Required<VolumePorts>>;
  readonly imageLookup: ExtensionPoint<NonNullable<OperationPorts["lookUpImage"]>>;
  readonly toolImages: ExtensionPoint<NonNullable<OperationPorts["toolImages"]>>;
}

export interface Services {
  readonly services: LeaderAccess;
  readonly migrations: ExtensionPoint<NonNullable<ControllerModules["migrate"]>>;
}

export function openServices(context: Context): DeployExtensions & Services {
  const { config, kv, leader, server, security, secrets, units, runtime, scope, clock } = context;
  const points: DeployExtensions = {
    volumeSearch: new ExtensionPoint(),
    imageLookup: new ExtensionPoint(),
    toolImages: new ExtensionPoint(),
  };
  // Its own connections, so that commands never delay this machine's reports.
  const http = new NodePeerHttp({ ...context, pass: context.leaderPass });
  scope.defer(() => http.close());
  const listeners = [
    ...config.listenClient,
    ...(config.store.type === "member" ? config.store.server.listenPeer : []),
  ];
  const key = utf8.encode(networkConfigKey(config.network.places[0].prefix));
  const serverNames = (): string[] => server?.store.members.list().map(({ name }) => name) ?? [];
  const migrations: Services["migrations"] = new ExtensionPoint();
  const services = new LeaderAccess({
    kv,
    leader,
    secrets,
    clock,
    http,
    format: () => units.view.registry.format,
    timeline: context.timeline,
    logger: context.logger.child({ module: "services" }),
    agentPorts: listeners.map(({ port }) => port),
    serverNames,
    servers: () => serversOf(context),
    storeId: server?.identity.clusterId.toString(16),
    secretVersions: (names) => secrets.currentVersions(names),
    hasSecret: (name, version) => secrets.has(name, version),
    migrate: (...request) => migrations.get()(...request),
    valuesKey: context.valuesKey,
    hasOwnKeys: security !== null,
    lacksClusterKey: security === null,
    hasExternalEtcd: config.store.type === "etcd",
    joinedHosts: async () => (await security?.hostAddresses())?.filter(({ isWitness }) => !isWitness) ?? [],
    lookUpImage: server ? (...request) => points.imageLookup.get()(...request) : undefined,
    findVolumes: () => points.volumeSearch.get().findVolumes(),
    hasFiles: (machine, paths) => points.volumeSearch.get().hasFiles(machine, paths),
    removeVolume: (...request) => points.volumeSearch.get().removeVolume(...request),
    saveImageData: (...request) => points.volumeSearch.get().saveImageData(...request),
    prepareStandby: (...request) => points.volumeSearch.get().prepareStandby(...request),
    failoverObstacle: (project) => points.volumeSearch.get().failoverObstacle(project),
    drillCopy: (...request) => points.volumeSearch.get().drillCopy(...request),
    measureVolumes: (volumes) => points.volumeSearch.get().measureVolumes(volumes),
    toolImages: () => points.toolImages.get()(),
    hasOverlay: async () =>
      config.network.mode !== "off" && (await kv.range({ key, count_only: true })).count > 0,
  });
  runtime.controller.provide((engine) => services.startController(engine));
  security?.onRemoval?.(async (host, leavesData) => {
    const machine = (await security.hostAddresses()).find(({ name }) => name === host)?.machineId;
    if (leavesData || !machine || units.view.registry.records.size === 0) return null;
    return services
      .send(serviceCommands.removalProblem, { body: { host, machine } })
      .catch((error: unknown) => {
        if (!(error instanceof ServiceError)) throw error;
        return `cannot tell whether ${host} has the only copy of a volume: ${error.message}; try again, or pass --leave-data`;
      });
  });
  security?.onRoleChange?.(async ({ host, role, isForced }) =>
    isForced ? null : roleProblem(host, role, units.view.registry),
  );
  workloadMetrics(context.metrics, { cluster: () => services.cluster, checks: runtime.checks, clock });
  const events = new EventFeed(units.view, context.timeline, clock);
  context.beforeDrain(() => events.release());
  const operations = services.addTask({
    name: "operations",
    async open(controller) {
      const { OperationCommands } = await import("../../rollout/operations/shell/commands.ts");
      return new OperationCommands(controller.operations);
    },
  });
  context.serve(
    serveRoutes(operationRoutes, { leader: operations }),
    serveRoutes(serviceRoutes, {
      leader: services,
      events,
      isAdmin: (request) => security?.roleOf(request) === "admin",
    }),
  );
  return { ...points, services, migrations };
}
