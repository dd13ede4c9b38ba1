/** Puts together the security of a worker. Its client port admits only servers, and serves them only announcements and logs. */
import { agentVersion } from "../base/version.ts";
import type { RemoteKv } from "../client/remote-kv.ts";
import { openAnonymous } from "./api/anonymous.ts";
import { auditRoutes, denyRpcs, guardRoutes, type RouteCheck } from "./api/guard.ts";
import { apiPrefix, bodyLimit, send } from "./api/respond.ts";
import { identityOf } from "./core/identity.ts";
import { localUser, type Security, type SecurityModules } from "./security.ts";
import { HostLink } from "./shell/host-link.ts";
import { leaderCalls } from "./shell/leader-calls.ts";

export interface SecuredWorkerModules extends SecurityModules {
  readonly kv: RemoteKv;
  readonly machineId: string;
}

const routeCheck: RouteCheck = (user, _request, { onWorker }) =>
  onWorker === (user === localUser ? "local" : "server")
    ? null
    : "this host is a worker; run the command on a server, or pass --credentials";

export async function secureWorker(modules: SecuredWorkerModules): Promise<Security> {
  const { kv, files, settings, machineId, scope, clock, logger } = modules;
  const callLeader = leaderCalls(modules);
  const link = new HostLink(settings, {
    ...{ files, clock, logger },
    checkIn: (request) => callLeader("/self/check-in", request),
    renew: (publicKey) => callLeader("/self/certificate", { publicKey }),
    serversChanged: (servers) => kv.setEndpoints(servers),
  });
  const anonymous = await openAnonymous({ ...modules, joining: null });
  return {
    clusterKey: null,
    callLeader,
    machineOf: async () => null,
    hostAddresses: async () => [],
    tls: {
      admit: async (_socket, { subject }) =>
        identityOf(subject)?.kind === "server" ? null : "only servers may connect to a worker",
      anonymous: anonymous.accept,
    },
    rpcs: { kv, admin: kv, gate: denyRpcs },
    async install(app) {
      guardRoutes(app, routeCheck, logger);
      app.post<{ Body: { servers?: unknown } | null }>(
        `${apiPrefix}/announce`,
        { bodyLimit },
        async ({ body }, reply) => {
          const servers = body?.servers;
          const isValid =
            Array.isArray(servers) &&
            servers.every(
              (url) =>
                typeof url === "string" && /^https:\/\/[\d.]{7,15}:\d{1,5}$/.test(url) && URL.canParse(url),
            );
          if (!isValid)
            return send(
              reply,
              400,
              "trust.invalid",
              'the request field "servers" must be a list of https URLs',
            );
          await link.announced(servers);
          return {};
        },
      );
    },
    auditLocal: (app) => auditRoutes(app, () => localUser, logger),
    start() {
      scope.defer(() => link.close());
      link.start();
    },
    async status() {
      const { name, role, address } = settings;
      const state = link.isJoined ? "up" : link.problem ? "down" : "unknown";
      const own = {
        name,
        role,
        address,
        machineId,
        version: agentVersion,
        state,
        lastContactMs: null,
      } as const;
      return { hosts: [own], problems: link.problem ? [link.problem] : [] };
    },
  };
}
