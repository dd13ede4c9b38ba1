/** Connects the ingress to the rest of the agent. Its code is loaded with the cluster's first route. */
import { existsSync } from "node:fs";
import { ExtensionPoint } from "../../../base/extension-point.ts";
import { type Lazy, lazy } from "../../../base/lazy.ts";
import { ServiceError } from "../../../cluster/records/core/service-error.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import { tcpConnect } from "../../../host/tcp-connect.ts";
import { networkText } from "../../../network/core/cni/delegate.ts";
import type { OverlayAttacher } from "../../../network/shell/cni/attacher.ts";
import type { OpenVolumes } from "../../data/volumes/open.ts";
import { ingressDirectory } from "../../replicas/driver/host/open-driver.ts";
import type { FetchTool } from "../../replicas/images/core/tools.ts";
import type { OpenImages } from "../../replicas/images/open.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import type { Secrets } from "../../replicas/secrets/shell/store.ts";
import { defaultProxyImage, ingressSettingsIn, unicastAddress } from "../../spec/model/ingress.ts";
import type { BalancerOfAgent } from "../balancer/shell/open.ts";
import { openAddress } from "./address/open.ts";
import { ingressRoutes } from "./api/routes.ts";
import { connectTimeoutMs } from "./core/reachability.ts";
import type { SecretRef } from "./core/state.ts";
import type { HostStatus } from "./core/views.ts";
import { IngressUnit } from "./host/ingress-unit.ts";
import { gateMetrics, routeMetrics } from "./metrics.ts";
import type { HostGate, HostGateModules } from "./shell/host-gate.ts";
import type { HostIngress } from "./shell/host-ingress.ts";
import type { IngressOperationModules } from "./shell/operations.ts";

interface Context extends AppsContext {
  readonly secrets: Secrets;
  readonly images: OpenImages;
  readonly balancer: BalancerOfAgent;
  readonly ingressUnit: IngressUnit;
  readonly peers: OpenVolumes["peers"];
}

interface HostOptions {
  readonly runDirectory: string;
  readonly fetchImage: FetchTool;
  readonly attacher: OverlayAttacher | null;
  readonly gate: HostGate;
}

export interface OpenIngress {
  readonly routeTraffic: HostIngress["traffic"];
  readonly failingRoutes: ExtensionPoint<IngressOperationModules["failingRoutes"]>;
}

const statusTimeoutMs = 3000;

/** The proxy shares the unit driver, so this comes before the runtime. */
export function openIngressUnit(): { ingressUnit: IngressUnit } {
  return { ingressUnit: new IngressUnit() };
}

export function openIngress(context: Context): OpenIngress {
  const { security, secrets, services, directory } = context;
  const { view } = context.units;
  const runDirectory = ingressDirectory(context.config.dataDir);
  const fetchImage = context.images.addTool("haproxy", () => [
    ingressSettingsIn(view.registry.records)?.image ?? defaultProxyImage,
  ]);
  const overlay = Promise.withResolvers<OverlayAttacher | null>();
  const observe = gateMetrics(context.metrics);
  const proxyUpdated = async (): Promise<void> => (await host()).updated();
  const gate = lazy(() => openGate(runDirectory, { observe, proxyUpdated }, context));
  let opened: HostIngress | undefined;
  const host: Lazy<HostIngress> = lazy(async () => {
    const attacher = await overlay.promise;
    opened = await openHost({ runDirectory, fetchImage, attacher, gate: await gate() }, context);
    return opened;
  });
  openAddress({
    ...context,
    logger: context.logger.child({ module: "ingress" }),
    proxyStatus: () => opened?.proxyStatus,
  });
  // Only a cluster with a key deploys routes. In any other, a client of the store has written them, and may have chosen the proxy's image.
  const hasIngress = security !== null;
  // Responses may be waiting, and the overlay takes seconds to start.
  if (hasIngress && existsSync(runDirectory)) void gate();
  directory.onChange((changes) => {
    if (hasIngress && changes.some(({ after }) => after?.routes)) void host();
  });
  const hostStatus = async (proposed = ""): Promise<HostStatus> => {
    const none = { program: null, problem: null, routeProblems: [], counts: [] };
    if (!unicastAddress.test(proposed)) return (await host.opened)?.status() ?? none;
    const { checkAddress } = await import("./address/shell/open.ts");
    return { ...none, addressCheck: await checkAddress(proposed, await overlay.promise, context.clock) };
  };
  routeMetrics(context.metrics, async () => (await host.opened)?.status());

  const statusOf = async (machine: string, proposed?: string): Promise<unknown> => {
    if (machine === context.machineId) return hostStatus(proposed);
    const address = (await security?.hostAddresses())?.find(({ machineId }) => machineId === machine);
    if (!address) throw new ServiceError("services.not-found", "it is not in the cluster");
    const { callHost } = await import("../../../cluster/trust/host/call.ts");
    return callHost(address.url, {
      method: "GET",
      path: proposed ? `/host-proxy?address=${proposed}` : "/host-proxy",
      tls: address.tls,
      timeoutMs: statusTimeoutMs,
      kept: context.keptConnections,
    });
  };
  const failingRoutes: OpenIngress["failingRoutes"] = new ExtensionPoint();
  const leader = services.addTask({
    name: "routes",
    async open(controller) {
      const { IngressOperations } = await import("./shell/operations.ts");
      return new IngressOperations(controller, {
        secrets,
        statusOf,
        hostAddresses: context.hostAddresses,
        failingRoutes: failingRoutes.get(),
      });
    },
  });
  context.serve(
    serveRoutes(ingressRoutes, {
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
  );
  context.onOverlay((attacher) => {
    overlay.resolve(attacher);
    if (!hasIngress) return;
    // The previous agent's proxy may have to stop.
    if (existsSync(runDirectory) || [...directory.services.values()].some(({ routes }) => routes))
      void host();
  });
  return { failingRoutes, routeTraffic: async () => (await host.opened)?.traffic() ?? new Map() };
}

async function openGate(
  runDirectory: string,
  modules: Pick<HostGateModules, "observe" | "proxyUpdated">,
  { units, peers, clock, logger, scope }: Context,
): Promise<HostGate> {
  const { HostGate } = await import("./shell/host-gate.ts");
  const gate = new HostGate(runDirectory, {
    ...modules,
    view: units.view,
    peers,
    clock,
    logger: logger.child({ module: "ingress" }),
  });
  if (scope.signal.aborted) return gate;
  scope.defer(() => gate.stop());
  await gate.resume();
  return gate;
}

async function openHost(
  { runDirectory, fetchImage, attacher, gate }: HostOptions,
  context: Context,
): Promise<HostIngress> {
  const { security, secrets, units, directory, balancer, scope, clock } = context;
  const { view } = units;
  const { Proxy: HostProxy } = await import("./host/proxy.ts");
  const { HostIngress } = await import("./shell/host-ingress.ts");
  const { sendProbe } = await import("./host/send-probe.ts");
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
    { runDirectory, driver: context.runtime.driver },
    {
      unit: context.ingressUnit,
      fetchSecrets,
      fetchImage,
      clock,
      logger: context.logger.child({ module: "ingress" }),
    },
  );
  const ingress: HostIngress = new HostIngress(context.machineId, {
    proxy,
    gate,
    view,
    directory,
    clock,
    metadata: () => units.metadata,
    gateway: () => subnet()?.gateway ?? null,
    balancedRevision: () => balancer.report?.revision,
    connected: (addresses) => connectedAmong(addresses, subnet(), clock),
    connects: async ({ address, port }) =>
      (await tcpConnect(address, port, connectTimeoutMs, subnet()?.gateway ?? null)) === "open",
    sendProbe: (request) => sendProbe(runDirectory, request),
    report: (report, isUrgent) => units.describe({ ingress: report }, isUrgent),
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
