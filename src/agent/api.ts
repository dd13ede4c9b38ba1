/** The client port of this agent: gRPC and HTTP fronts over whatever store it has. */

import type { FastifyPluginAsync } from "fastify";
import type { MemoryBudget } from "../base/memory-budget.ts";
import type { Clock, Logger } from "../base/ports.ts";
import type { TurnBudget } from "../base/turn-budget.ts";
import { localUser, type Security } from "../cluster/trust/security.ts";
import type { StoreGuard } from "../cluster/trust/shell/store-guard.ts";
import { requireLazy } from "../host/lazy-module.ts";
import { ownOpenFilesMax } from "../host/open-files.ts";
import { failoverHeader } from "../host/routes/core/failover.ts";
import { serveRoutes, unknownRoutes } from "../host/routes/serve-routes.ts";
import { routeUpgrades } from "../host/routes/upgrades.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import type { TlsPort } from "../host/tls/tls-port.ts";
import { clientHttp } from "../store/api/client-http.ts";
import { callerRoutes, dashboardRoutes } from "../store/api/dashboard.ts";
import { ClientListener } from "../store/api/listener.ts";
import { documentOf, documentRoutes } from "../store/api/openapi/route.ts";
import { grpcMetrics } from "../store/api/ops/grpc-metrics.ts";
import { opsPlugin } from "../store/api/ops/plugin.ts";
import { DirectGrpcServer } from "../store/api/transport/direct-grpc-server.ts";
import { gateElsewhere } from "../store/api/v3/gate.ts";
import { Health } from "../store/api/v3/health.ts";
import { v3Methods } from "../store/api/v3/methods.ts";
import { RemoteAuthority } from "../store/server/auth/remote-authority.ts";
import { fleetRouter } from "../units/api/plugin.ts";
import { certificateUserOf } from "./certificate-user.ts";
import type { AgentConfig } from "./config/config.ts";
import { receiveLimit } from "./config/config.ts";
import { connectionsMax } from "./config/limits.ts";
import { verifiesAllClients } from "./config/tls.ts";
import { rejectUnavailable } from "./external-etcd.ts";
import { accessOf, registerGateway } from "./gateway.ts";
import type { MetricsOfAgent } from "./metrics.ts";
import type * as OpenApi from "./openapi.lazy.ts";
import { opsOf } from "./ops.ts";
import { refuseCertified } from "./refuse-certified.ts";
import { describeCaller, guardHttp } from "./route-permissions.ts";
import { routeAccess, routeGroups } from "./routes.ts";
import type { StoreOfAgent } from "./store.ts";
import { rejectStarts } from "./store-guard.ts";
import { openV2 } from "./v2.ts";

export interface ApiModules extends StoreOfAgent {
  readonly security: Security | null;
  readonly guard: StoreGuard | null;
  /** Of the subsystems. */
  readonly routes: readonly FastifyPluginAsync[];
  readonly metrics: MetricsOfAgent;
  /** How to reach the servers of an agent that is none. */
  readonly servers: Dialing;
  /** Speaks TLS where addresses ask for it. */
  readonly tls: TlsPort | null;
  readonly clock: Clock;
  readonly turn: TurnBudget;
  readonly budget: MemoryBudget;
  readonly logger: Logger;
}

/** Listens on every client address, or throws ListenError. */
export async function openApi(config: AgentConfig, modules: ApiModules): Promise<ClientListener> {
  const { kv, server, security, metrics, clock, turn } = modules;
  const logger = modules.logger.child({ module: "api" });
  const health = new Health();
  const uncertified = verifiesAllClients(config.tls, config.listenClient) ? null : modules.uncertified;
  const methods = v3Methods({
    kv: uncertified?.kv ?? kv,
    admin: uncertified?.kv ?? modules.admin,
    gate: server?.gate ?? uncertified ?? gateElsewhere,
    ...security?.rpcs,
    health,
  });
  const now = config.metrics.extensive ? () => clock.now() : null;
  const observer = grpcMetrics(metrics.registry, methods, { now });
  const http = clientHttp({ routerOptions: fleetRouter });
  const grpc = new DirectGrpcServer(
    { methods, ...receiveLimit(config), ...config.grpc },
    { clock, turn, logger, observer, http: http.server, closing: () => health.shutdown() },
  );
  metrics.clients = grpc;
  const document = documentOf(http, (facts) =>
    requireLazy<typeof OpenApi>(import.meta.url, "./openapi.lazy.ts").generate(routeGroups, facts),
  );
  http.addHook("onRequest", (request, reply, done) => {
    if (server?.isBehind() && request.headers[failoverHeader])
      reply.code(503).header(failoverHeader, "1").send();
    else done();
  });
  if (security) await security.install(http, routeAccess);
  else if (server && config.tls.client?.namesUser) {
    http.addHook(
      "onRequest",
      refuseCertified(() => server.store.auth.table.enabled),
    );
  }
  const access = accessOf(config);
  routeUpgrades(http, { hasGateway: config.gateway.enabled });
  const gateway = await registerGateway(http, config, { methods, access, observer, clock, turn, logger });
  if (!security) {
    const guard = server?.httpAuthority ?? new RemoteAuthority({ ...modules, uncertified });
    const options = {
      networkPrefix: config.network.places[0].prefix,
      certificateUser: certificateUserOf(config.tls),
      hasExternalEtcd: config.store.type === "etcd",
    };
    http.addHook("onRequest", guardHttp(options, guard));
    await http.register(
      serveRoutes(callerRoutes, { describeCaller: (request) => describeCaller(request, options, guard) }),
    );
  }
  if (modules.guard) http.addHook("onRequest", rejectStarts(modules.guard));
  if (config.store.type === "etcd") http.addHook("onRequest", rejectUnavailable);
  await http.register(opsPlugin({ ...opsOf(modules), etcdVersion: config.etcdVersion }));
  const own = [
    serveRoutes(documentRoutes, document),
    serveRoutes(dashboardRoutes, { access }),
    unknownRoutes,
  ];
  for (const plugin of [...own, ...modules.routes]) await http.register(plugin);
  const v2 = await openV2(http, config, { ...modules, uncertified, logger });
  await http.ready();
  const streams = {
    close(): void {
      gateway?.close();
      v2.close();
    },
    force: (): void => gateway?.force(),
  };
  const local = config.adminSocket
    ? [{ host: "", port: 0, path: config.adminSocket, flag: "admin-socket", user: localUser }]
    : [];
  const listener = new ClientListener(
    { listen: [...config.listenClient, ...local], connectionsMax: connectionsMax(ownOpenFilesMax()) },
    {
      grpc,
      http: http.server,
      streams,
      clock,
      logger,
      tls: modules.tls,
      budget: modules.budget,
    },
  );
  await listener.listen();
  return listener;
}
