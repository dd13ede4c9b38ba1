/** Opens the store: a Raft member on a server, and a remote client elsewhere. */
import type { Clock, Logger } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import { isTls } from "../host/urls.ts";
import { fromRandomStart } from "../store/client/connections.ts";
import { RemoteKv } from "../store/client/remote-kv.ts";
import { storeProblem } from "../store/client/store-problem.ts";
import { UncertifiedRelay } from "../store/client/uncertified-relay.ts";
import { openServer } from "../store/server/server.ts";
import type { Server } from "../store/server/server-types.ts";
import type { AdminClient } from "../store/state/admin.ts";
import type { KvClient } from "../store/state/kv.ts";
import { KvElection } from "../units/shell/kv-election.ts";
import { MemberLeaderLocator, RemoteLeaderLocator } from "../units/shell/leader-locator.ts";
import { isUnreachable } from "../units/shell/peer-http.ts";
import type { LeaderLocator } from "../units/shell/ports.ts";
import type { AgentConfig } from "./config/config.ts";
import type { MetricsOfAgent } from "./metrics.ts";

export interface StoreOfAgent {
  readonly kv: KvClient;
  readonly admin: AdminClient;
  readonly server: Server | null;
  /** On a worker that keeps its certificate to itself: the connection for clients that presented none. */
  readonly uncertified: UncertifiedRelay | null;
}

type StoreModules = Omit<Parameters<typeof openServer>[1], "meters"> & {
  readonly metrics: MetricsOfAgent;
  /** How to connect to the client ports of servers. */
  readonly servers: Dialing;
};

/** A request of the store, from here to the answer, at most (etcd.md 11: 5 s and two election timeouts). */
const requestTimeoutMs = 7000;

export async function openStore(config: AgentConfig, modules: StoreModules): Promise<StoreOfAgent> {
  const { metrics, servers, scope } = modules;
  const { store } = config;
  if (store.type === "member") {
    const server = await openServer(
      {
        ...store.server,
        name: config.name,
        etcdVersion: config.etcdVersion,
        trace: config.log.level === "debug",
        advertiseClientUrls: config.advertiseClientUrls,
        admitsLearners: Boolean(config.adminSocket),
      },
      { ...modules, meters: metrics.serverMeters() },
    );
    metrics.observe(server);
    return { kv: server.kv, admin: server.admin, server, uncertified: null };
  }
  // The leader locator of a secured worker finds a dead server, so its connection can wait for a slow one.
  const secured = config.adminSocket && {
    endpoints: fromRandomStart(store.endpoints),
    handshakeTimeoutMs: 10_000,
    keepAlive: { everyMs: 6000, timeoutMs: 15_000 },
  };
  const kv = new RemoteKv(
    { endpoints: store.endpoints, ...secured, requestTimeoutMs, tls: servers },
    modules,
  );
  scope.defer(() => kv.close());
  void kv.status({}, { signal: scope.signal }).catch((error) => {
    if (scope.signal.aborted) return;
    const fields = { endpoints: store.endpoints, error: storeProblem(error) };
    modules.logger.warn(fields, "cannot access the store; retrying");
  });
  const { servers: dial, shareServersCert } = config.tls;
  const hasCertificate = dial.tls.certFile !== undefined && store.endpoints.some(isTls);
  if (!hasCertificate || shareServersCert || config.adminSocket)
    return { kv, admin: kv, server: null, uncertified: null };
  const options = { endpoints: store.endpoints, requestTimeoutMs, dial };
  const uncertified = new UncertifiedRelay(options, { ...modules, own: kv });
  scope.defer(() => uncertified.kv.close());
  return { kv, admin: kv, server: null, uncertified };
}

export function openLeaderLocator(
  config: AgentConfig,
  machineId: string,
  {
    kv,
    server,
    scope,
    ...modules
  }: Pick<StoreOfAgent, "kv" | "server"> & { scope: Scope; clock: Clock; logger: Logger },
): LeaderLocator {
  if (server) return new MemberLeaderLocator(server);
  if (config.store.type === "servers") {
    // Other workers relay their clients' requests, whose watches a slow server must not interrupt.
    const isSecured = Boolean(config.adminSocket) && kv instanceof RemoteKv;
    return new RemoteLeaderLocator({
      ...modules,
      kv,
      ...(isSecured && {
        server: { isUnreachable: (ms) => isUnreachable(kv.serverUrl, ms), replace: () => kv.switchServer() },
      }),
    });
  }
  const election = new KvElection(
    { self: { machineId, url: config.advertiseClientUrls[0]! } },
    { kv, ...modules },
  );
  election.start();
  scope.defer(() => election.close());
  return election;
}
