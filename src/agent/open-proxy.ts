/**
 * `grpc-proxy`: the client port of an agent over the store of others, and nothing else of an agent. What clients of it share, the servers do
 * once (shared-kv.ts); with a namespace they see a part of the keys (namespaced-kv.ts).
 */

import type { Clock, Logger } from "../base/ports.ts";
import { openInScope, type Scope } from "../base/scope.ts";
import { ownOpenFilesMax } from "../host/open-files.ts";
import { dialing } from "../host/tls/dialing.ts";
import { clientHttp } from "../store/api/client-http.ts";
import { ClientListener } from "../store/api/listener.ts";
import { grpcMetrics } from "../store/api/ops/grpc-metrics.ts";
import { opsPlugin } from "../store/api/ops/plugin.ts";
import { DirectGrpcServer } from "../store/api/transport/direct-grpc-server.ts";
import type { GrpcMethods } from "../store/api/transport/grpc-method.ts";
import { gateElsewhere } from "../store/api/v3/gate.ts";
import { clusterMemberList } from "../store/api/v3/member.ts";
import { v3Methods } from "../store/api/v3/methods.ts";
import { NamespacedKv } from "../store/client/proxy/namespaced-kv.ts";
import { ProxyList } from "../store/client/proxy/proxy-list.ts";
import { serverMetrics } from "../store/client/proxy/server-metrics.ts";
import { SharedKv } from "../store/client/proxy/shared-kv.ts";
import type { KvClient } from "../store/state/kv.ts";
import { Member, type MemberListResponse } from "../store/state/wire/messages.ts";
import { connectionsMax } from "./config/limits.ts";
import { assertTlsUsable, openClientTls } from "./config/open-tls.ts";
import type { ProxyConfig } from "./config/proxy.ts";
import { verifiesAllClients } from "./config/tls.ts";
import { accessOf, registerGateway } from "./gateway.ts";
import { openMemory } from "./memory.ts";
import { MetricsOfAgent } from "./metrics.ts";
import { openMonitors, opsOf } from "./ops.ts";
import { relayV2 } from "./v2.ts";

/** As an agent's towards its store. */
const requestTimeoutMs = 7000;
/** Clients' requests under way are given this long when the proxy stops. */
const drainMs = 2000;

export interface OpenProxy {
  readonly addresses: readonly { readonly host: string; readonly port: number }[];
  /** Watchers that the servers have for all clients. */
  readonly storeWatchers: number;
  close(): Promise<void>;
}

/** Throws AgentError; nothing is open then. */
export async function openProxy(
  config: ProxyConfig,
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<OpenProxy> {
  assertTlsUsable(config.agent);
  return openInScope((scope) => open(config, modules, scope));
}

async function open(
  config: ProxyConfig,
  modules: { readonly clock: Clock; readonly logger: Logger },
  scope: Scope,
): Promise<OpenProxy> {
  const { agent, endpoints, namespace } = config;
  const { clock, logger } = modules;
  const tls = dialing(agent.tls.servers, modules);
  // As in etcd, where terminating TLS is a documented use of the proxy.
  if (agent.tls.servers.tls.certFile !== undefined && !verifiesAllClients(agent.tls, agent.listenClient))
    logger.warn(
      { flag: "cert" },
      "every client of this proxy reaches the servers with its certificate; require client certificates with --cert-file, --key-file and --trusted-ca-file",
    );
  const shared = new SharedKv({ endpoints, requestTimeoutMs, tls }, modules);
  scope.defer(() => shared.close());
  const kv = namespace === "" ? shared : new NamespacedKv({ prefix: namespace }, { kv: shared });
  const metrics = new MetricsOfAgent({ scope, clock });
  const { budget, limit } = openMemory(agent, { registry: metrics.registry, clock, logger });
  const ops = {
    ...opsOf({ kv: shared, server: null, metrics, clock }),
    serverMetrics: serverMetrics(endpoints, tls),
  };
  const methods: GrpcMethods = new Map([
    ...v3Methods({ kv, admin: shared, gate: gateElsewhere }),
    [
      "/etcdserverpb.Cluster/MemberList",
      clusterMemberList(membersOf(config, kv, modules, scope), gateElsewhere),
    ],
  ]);
  const observer = grpcMetrics(metrics.registry, methods, { now: null });
  const http = clientHttp();
  const grpc = new DirectGrpcServer(
    { methods, ...agent.grpc },
    { clock, logger, observer, http: http.server },
  );
  metrics.clients = grpc;
  const access = accessOf(agent);
  const gateway = await registerGateway(http, agent, { methods, access, observer, clock, logger });
  // The servers know nothing of the namespace, and would show all keys.
  const relay = namespace === "" ? relayV2(http, { endpoints }, { tls, logger }) : null;
  const streams = {
    close(): void {
      gateway?.close();
      relay?.close();
    },
  };
  await http.register(opsPlugin(ops));
  await http.ready();
  const port = openClientTls(agent, modules);
  const listener = new ClientListener(
    { listen: agent.listenClient, connectionsMax: connectionsMax(ownOpenFilesMax()) },
    { grpc, http: http.server, streams, clock, logger, tls: port, budget },
  );
  await listener.listen();
  scope.defer(() => listener.close(drainMs));
  scope.defer(await openMonitors(agent.metrics.listen, { ...ops, tls: port, budget, logger }));
  const { addresses } = listener;
  logger.info({ client: addresses, endpoints, memory: limit }, "ready to proxy client requests");
  return {
    addresses,
    get storeWatchers() {
      return shared.storeWatchers;
    },
    close: () => scope.close(),
  };
}

/** Clients are to go on by way of proxies, so these are the members that they see, unless the proxy has no address to tell. */
function membersOf(
  { agent, advertise, resolver }: ProxyConfig,
  kv: KvClient,
  modules: { readonly clock: Clock; readonly logger: Logger },
  scope: Scope,
): Pick<KvClient, "memberList"> {
  if (advertise === "") return kv;
  const { name } = agent;
  const list = resolver && new ProxyList({ ...resolver, address: advertise, name }, { ...modules, kv });
  if (list) {
    list.start();
    scope.defer(() => list.close());
  }
  return {
    async memberList(request, options): Promise<MemberListResponse> {
      const { header } = await kv.memberList(request, options);
      const members = (await list?.members()) ?? [];
      const alone = Member.create({ name, clientURLs: [advertise] });
      return { header, members: members.length > 0 ? members : [alone] };
    },
  };
}
