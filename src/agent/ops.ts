/** The operator's endpoints of this agent (etcd.md section 13): what they ask, and the listeners for monitoring alone. */

import fastify, { type FastifyInstance } from "fastify";
import type { MemoryBudget } from "../base/memory-budget.ts";
import type { Clock, Logger } from "../base/ports.ts";
import { ClientListener, type ListenAddress, type TlsFront } from "../store/api/listener.ts";
import type { AlarmName } from "../store/api/ops/health.ts";
import { monitorPlugin, type OpsModules } from "../store/api/ops/plugin.ts";
import { DirectGrpcServer } from "../store/api/transport/direct-grpc-server.ts";
import type { GrpcServer } from "../store/api/transport/grpc-server.ts";
import type { Server } from "../store/server/server-types.ts";
import type { KvClient } from "../store/state/kv.ts";
import { AlarmType } from "../store/state/wire/admin-messages.ts";
import type { MetricsOfAgent } from "./metrics.ts";

const alarmNames: ReadonlyMap<number, AlarmName> = new Map([
  [AlarmType.NOSPACE, "NOSPACE"],
  [AlarmType.CORRUPT, "CORRUPT"],
]);

export function alarmsOf(server: Server | null): AlarmName[] {
  return (server?.store.alarms.list() ?? []).flatMap(({ alarm }) => alarmNames.get(alarm) ?? []);
}

/** An agent without a raft member knows no alarms and no leader: a read at its server tells of both. */
export function opsOf(modules: {
  readonly kv: KvClient;
  readonly server: Server | null;
  readonly metrics: MetricsOfAgent;
  readonly clock: Clock;
}): OpsModules {
  const { kv, server, metrics, clock } = modules;
  return {
    kv,
    clock,
    alarms: () => alarmsOf(server),
    registry: metrics.registry,
    observer: metrics.health,
    hasLeader: () => server === null || server.shell.leader !== null,
    isLearner: () => server?.isLearner() ?? false,
    clusterDecided: () => server === null || server.shell.leaderChanges > 0,
    raftStatus: () => server?.raftStatus() ?? null,
    diskWarning: () => (server?.disk?.isLow ? `low: ${server.disk.freeBytes} bytes free` : ""),
  };
}

/** Of all monitoring addresses together: whoever reaches them must not take the files that the store needs. */
const monitorConnectionsMax = 100;

/** A port for HTTP alone. */
export const noGrpc: GrpcServer = {
  accept: (socket) => void socket.destroy(),
  connections: 0,
  close: () => Promise.resolve(),
  force() {},
};

/** Serves `app` without gRPC, and returns its addresses and how to stop. Only its owner can open a Unix socket, from the moment that it exists. */
export async function serveHttp(
  app: FastifyInstance,
  { drainMs, ...options }: { listen: readonly ListenAddress[]; connectionsMax: number; drainMs: number },
  modules: { tls: TlsFront | null; budget?: MemoryBudget | undefined; clock: Clock; logger: Logger },
): Promise<{ readonly addresses: readonly ListenAddress[]; readonly close: () => Promise<void> }> {
  const listener = new ClientListener(options, { ...modules, grpc: noGrpc, http: app.server });
  const umask = process.umask(0o077);
  const listening = listener.listen();
  process.umask(umask);
  await listening;
  const close = async (): Promise<void> => {
    await listener.close(drainMs);
    await app.close();
  };
  return { addresses: listener.addresses, close };
}

/** Serves the monitoring endpoints on addresses of their own. Returns how to stop. Throws ListenError; nothing is open then. */
export async function openMonitors(
  listen: readonly ListenAddress[],
  modules: OpsModules & {
    readonly tls: TlsFront | null;
    readonly budget?: MemoryBudget;
    readonly logger: Logger;
  },
): Promise<() => Promise<void>> {
  if (listen.length === 0) return async () => {};
  const { tls, budget, clock, logger } = modules;
  const app = fastify({ logger: false, forceCloseConnections: true });
  await app.register(monitorPlugin(modules));
  await app.ready();
  // Without methods, and only with TLS: it carries HTTP/2 requests to the routes.
  const http2 = listen.some((address) => address.tls)
    ? new DirectGrpcServer({ methods: new Map() }, { clock, logger, http: app.server })
    : noGrpc;
  const listener = new ClientListener(
    { listen, connectionsMax: monitorConnectionsMax },
    { grpc: http2, http: app.server, tls, budget, clock, logger },
  );
  await listener.listen();
  return async () => {
    await listener.close(0);
    await app.close();
  };
}
