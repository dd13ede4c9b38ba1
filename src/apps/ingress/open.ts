/** Connects the ingress to the rest of the agent. Its code is loaded with the cluster's first route. */
import { existsSync } from "node:fs";
import type { FastifyPluginAsync } from "fastify";
import type { MetricRegistry } from "../../api/ops/metric-registry.ts";
import { serveRoutes } from "../../api/serve-routes.ts";
import type { BalancerOfAgent } from "../balancer/shell/open.ts";
import type { FetchTool } from "../images/core/tools.ts";
import { ingressRoutes } from "./api/routes.ts";
import type { SecretRef } from "./core/state.ts";
import type { HostIngress } from "./shell/host-ingress.ts";
import type { IngressOperations } from "./shell/operations.ts";
import { replicaOptions, usesSystemd } from "../replicas/host/open-driver.ts";
import type { Secrets } from "../secrets/shell/store.ts";
import type { Directory } from "../services/shell/directory.ts";
import type { LeaderAccess } from "../services/shell/leader-access.ts";
import { LeaderCommands } from "../services/shell/leader-commands.ts";
import { ServiceError } from "../spec/errors.ts";
import { defaultProxyImage, ingressSettingsIn } from "../spec/ingress.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import type { AgentConfig } from "../../config/config.ts";
import { networkText } from "../../network/core/cni/delegate.ts";
import type { OverlayAttacher } from "../../network/shell/cni/attacher.ts";
import type { KvClient } from "../../store/kv.ts";
import type { Security } from "../../trust/security.ts";
import type { UnitsOfAgent } from "../runtime/open.ts";
import { routeMetrics } from "../services/metrics.ts";

interface IngressModules {
  readonly kv: KvClient;
  readonly security: Security | null;
  readonly secrets: Secrets;
  readonly services: LeaderAccess;
  readonly units: UnitsOfAgent;
  readonly directory: Directory;
  readonly balancer: BalancerOfAgent;
  readonly fetchImage: FetchTool;
  readonly registry: MetricRegistry;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface IngressOfAgent {
  readonly routes: FastifyPluginAsync;
  readonly traffic: HostIngress["traffic"];
  usesImage(name: string): boolean;
  /** Call it once, when the network has started. No proxy starts before. */
  useOverlay(attacher: OverlayAttacher | null): void;
}

type IngressConfig = AgentConfig & { readonly machineId: string };

const statusTimeoutMs = 3000;

export function openIngress(config: IngressConfig, modules: IngressModules): IngressOfAgent {
  const { kv, security, secrets, services, units, directory } = modules;
  const { view } = units.module;
  const runDirectory = `${replicaOptions(config.dataDir, "embedded").runDirectory}.ingress`;
  const overlay = Promise.withResolvers<OverlayAttacher | null>();
  let opened: Promise<HostIngress> | undefined;
  const host = (): Promise<HostIngress> =>
    (opened ??= overlay.promise.then((attacher) => openHost(config, { ...modules, runDirectory, attacher })));
  directory.onChange((changes) => {
    if (changes.some(({ after }) => after?.routes)) void host();
  });
  const hostStatus = async () =>
    (await opened)?.status() ?? { program: null, problem: null, routeProblems: [], counts: [] };
  routeMetrics(modules.registry, async () => (await opened)?.status());

  const statusOf = async (machine: string): Promise<unknown> => {
    if (machine === config.machineId) return hostStatus();
    const address = (await security?.hostAddresses())?.find(({ machineId }) => machineId === machine);
    if (!address) throw new ServiceError("services.not-found", "it is not in the cluster");
    const { callHost } = await import("../../trust/host/call.ts");
    return callHost(address.url, {
      method: "GET",
      path: "/host-proxy",
      tls: address.tls,
      timeoutMs: statusTimeoutMs,
    });
  };
  const leader = new LeaderCommands<IngressOperations>("routes", services.modules);
  services.onLead((controller) =>
    leader.lead(controller, async () => {
      const { IngressOperations } = await import("./shell/operations.ts");
      return new IngressOperations(controller, { kv, view, secrets, statusOf });
    }),
  );
  return {
    routes: serveRoutes(ingressRoutes, {
      leader,
      hostStatus,
      async deliver(request) {
        const delivery = await import("./shell/delivery.ts");
        const wanted = delivery.readDeliveryRequest(request.body);
        await view.reached(wanted.revision);
        delivery.assertRunsProxy((await security?.machineOf(request)) ?? null, services.cluster);
        const sources = { registry: view.registry, table: (await host()).table, secrets };
        return delivery.encodedForHost(await delivery.readProxySecrets(wanted.secrets, sources));
      },
    }),
    traffic: async () => (await opened)?.traffic() ?? new Map(),
    usesImage: (name) => name === (ingressSettingsIn(view.registry.records)?.image ?? defaultProxyImage),
    useOverlay(attacher) {
      overlay.resolve(attacher);
      // The previous agent's proxy may have to stop.
      if (existsSync(runDirectory) || [...directory.services.values()].some(({ routes }) => routes))
        void host();
    },
  };
}

async function openHost(
  config: IngressConfig,
  modules: IngressModules & { readonly runDirectory: string; readonly attacher: OverlayAttacher | null },
): Promise<HostIngress> {
  const { security, secrets, units, directory, balancer, attacher, runDirectory, scope, clock } = modules;
  const { view } = units.module;
  const { Proxy: HostProxy } = await import("./host/proxy.ts");
  const { HostIngress } = await import("./shell/host-ingress.ts");
  const { connectedAmong } = await import("./shell/connections.ts");
  const { fetchFromLeader, readProxySecrets } = await import("./shell/delivery.ts");
  const fetchSecrets = async (refs: readonly SecretRef[]): Promise<(Uint8Array | null)[]> => {
    const { registry } = view;
    if (!security || security.clusterKey)
      return readProxySecrets(refs, { registry, table: ingress.table, secrets });
    return fetchFromLeader({ revision: registry.changeRevision, secrets: refs }, security.callLeader);
  };
  const subnet = (): { subnet: string; gateway: string } | null => {
    const addresses = attacher?.addresses();
    return addresses ? { subnet: networkText(addresses.subnets[0]!), gateway: addresses.gateways[0]! } : null;
  };
  const proxy = new HostProxy(
    { runDirectory, driver: (await usesSystemd(config)) ? "systemd" : "embedded" },
    {
      unit: units.ingressUnit,
      fetchSecrets,
      fetchImage: modules.fetchImage,
      clock,
      logger: modules.logger.child({ module: "ingress" }),
    },
  );
  const ingress: HostIngress = new HostIngress(config.machineId, {
    ...{ proxy, view, directory, clock },
    metadata: () => units.module.metadata,
    gateway: () => subnet()?.gateway ?? null,
    balancedRevision: () => balancer.report?.revision,
    connected: (addresses) => connectedAmong(addresses, subnet(), clock),
    report: (report) => units.module.describe({ ingress: report }),
  });
  const unwatch = attacher?.onChange(() => ingress.refresh());
  const close = (): Promise<void> => {
    unwatch?.();
    return ingress.close();
  };
  if (scope.signal.aborted) await close();
  else scope.defer(close);
  return ingress;
}
