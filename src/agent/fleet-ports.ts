/**
 * The ports that are fleet's alone: those of `--fleet-listen`, those that systemd hands over (`fleet.socket`), and the unix socket where fleetctl
 * looks. That socket's file says who may open it, so it asks for no user; the others ask for what the client port asks for.
 */

import { chmodSync, chownSync } from "node:fs";
import fastify, { type FastifyInstance, type FastifyPluginAsync } from "fastify";
import { messageOf } from "../base/errors.ts";
import type { MemoryBudget } from "../base/memory-budget.ts";
import type { Clock, Logger } from "../base/ports.ts";
import type { Security } from "../cluster/trust/security.ts";
import type { StoreGuard } from "../cluster/trust/shell/store-guard.ts";
import { activatedSockets } from "../host/activation.ts";
import { assertListenable } from "../host/port-probe.ts";
import { readAccounts } from "../host/processes/accounts.ts";
import { isLoopback } from "../host/urls.ts";
import type { Access } from "../store/api/gateway/access.ts";
import type { ListenAddress, TlsFront } from "../store/api/listener.ts";
import { metricsRoute } from "../store/api/ops/plugin.ts";
import type { UncertifiedRelay } from "../store/client/uncertified-relay.ts";
import { RemoteAuthority } from "../store/server/auth/remote-authority.ts";
import type { Server } from "../store/server/server-types.ts";
import type { AdminClient } from "../store/state/admin.ts";
import type { KvClient } from "../store/state/kv.ts";
import { answerAsFleet, fleetRouter } from "../units/api/plugin.ts";
import { fleetVersion } from "../units/api/version.ts";
import { certificateUserOf } from "./certificate-user.ts";
import type { AgentConfig } from "./config/config.ts";
import type { FleetPortConfig } from "./config/fleet.ts";
import { type TlsConfig, verifiesAllClients } from "./config/tls.ts";
import type { MetricsOfAgent } from "./metrics.ts";
import { serveHttp } from "./ops.ts";
import { guardHttp } from "./route-permissions.ts";
import { routeAccess } from "./routes.ts";

interface FleetPortModules {
  readonly kv: KvClient;
  readonly admin: AdminClient;
  readonly server: Server | null;
  readonly security?: Security | null;
  readonly guard?: Pick<StoreGuard, "addClientAddresses"> | null;
  readonly uncertified: UncertifiedRelay | null;
  readonly routes: readonly FastifyPluginAsync[];
  readonly metrics: MetricsOfAgent;
  /** A page that reaches a port by a name of its own could write units otherwise. */
  readonly access: Access;
  readonly tls: TlsFront | null;
  readonly budget?: MemoryBudget;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Of one port; whoever reaches it must not take the files that the store needs. */
const connectionsMax = 1000;
/** Requests under way are given this long when the agent stops. */
const drainMs = 500;

/** Returns how to close them. Throws ListenError for an address of `listen`; a socket that cannot be made is only logged. */
export async function openFleetPorts(
  { fleet: config, tls }: Pick<AgentConfig, "fleet" | "tls">,
  modules: FleetPortModules,
): Promise<() => Promise<void>> {
  const closings: (() => Promise<void>)[] = [];
  // A secured host serves fleet's API only to root and to certificates.
  const handed = modules.security ? [] : activatedSockets(process.env, process.pid);
  const listen = [...config.listen, ...handed.map((descriptor) => ({ host: "", port: 0, descriptor }))];
  if (listen.length > 0) closings.push(await openGuarded(listen, tls, modules));
  // A `fleet.socket` is the usual one already, unless another is asked for.
  const socket = handed.length > 0 && !config.socket?.isAsked ? null : config.socket;
  if (socket) closings.push(await openSocket(socket, modules));
  return async () => {
    await Promise.all(closings.map((close) => close()));
  };
}

async function openGuarded(
  listen: readonly ListenAddress[],
  tls: TlsConfig,
  modules: FleetPortModules,
): Promise<() => Promise<void>> {
  const app = newApp();
  const uncertified = verifiesAllClients(tls, listen) ? null : modules.uncertified;
  const guard = modules.server?.httpAuthority ?? new RemoteAuthority({ ...modules, uncertified });
  app.addHook("onRequest", (request, reply, done) => {
    if (modules.access.refused(request.raw, reply.raw)) reply.hijack();
    else done();
  });
  // The overlay's keys are not served here.
  app.addHook("onRequest", guardHttp({ networkPrefix: "", certificateUser: certificateUserOf(tls) }, guard));
  const { close, addresses } = await serve(app, listen, modules);
  // Only now is it known where the sockets from systemd listen. They have no TLS.
  const handed = addresses.filter((_, at) => listen[at]!.descriptor !== undefined);
  modules.guard?.addClientAddresses(
    handed
      .filter(({ host, path }) => path === undefined && !isLoopback(host))
      .map(({ host, port }) => `${host}:${port}`),
  );
  return close;
}

/** The group that fleet's own socket belongs to, where there is one. */
const socketGroup = "fleet";

async function openSocket(
  { path, isAsked }: NonNullable<FleetPortConfig["socket"]>,
  modules: FleetPortModules,
): Promise<() => Promise<void>> {
  const { logger } = modules;
  try {
    // Takes away what a dead process left behind.
    await assertListenable("fleet-socket", { host: "", port: 0, path });
    const group = modules.security ? undefined : (await readAccounts()).gid(socketGroup);
    const app = newApp();
    modules.security?.auditLocal(app, routeAccess);
    const { close } = await serve(app, [{ host: "", port: 0, path }], modules);
    if (group !== undefined && process.getuid?.() === 0) chownSync(path, 0, group);
    chmodSync(path, modules.security ? 0o600 : 0o660);
    return close;
  } catch (error) {
    const fields = { path, error: messageOf(error) };
    const message = "cannot listen on the fleet Unix socket; run fleetctl with --endpoint";
    if (isAsked) logger.warn(fields, message);
    else logger.info(fields, message);
    return async () => {};
  }
}

function newApp(): FastifyInstance {
  const app = fastify({ logger: false, forceCloseConnections: true, routerOptions: fleetRouter });
  answerAsFleet(app, { version: fleetVersion });
  return app;
}

async function serve(
  app: FastifyInstance,
  listen: readonly ListenAddress[],
  { routes, metrics, tls, budget, clock, logger }: FleetPortModules,
): ReturnType<typeof serveHttp> {
  for (const plugin of routes) await app.register(plugin);
  metricsRoute(app, { registry: metrics.registry, clock });
  await app.ready();
  return serveHttp(app, { listen, connectionsMax, drainMs }, { tls, budget, clock, logger });
}
