/** Puts together the security of a worker. Its client port admits only hosts, and serves each only the routes that name its kind in `onWorker`. */

import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import { agentVersion } from "../../base/version.ts";
import { serveRoutes } from "../../host/routes/serve-routes.ts";
import { clientCertificate } from "../../host/tls/client-certificate.ts";
import { fromRandomStart } from "../../store/client/connections.ts";
import type { RemoteKv } from "../../store/client/remote-kv.ts";
import { openAnonymous } from "./api/anonymous.ts";
import { auditRoutes, auditTo } from "./api/audit.ts";
import { denyRpcs, guardRoutes, type RouteCheck } from "./api/guard.ts";
import { announceRoutes } from "./api/host-routes.ts";
import { identityOf, userOf } from "./core/identity.ts";
import { type CheckedIn, checkInMs } from "./core/messages.ts";
import { callAny } from "./host/call.ts";
import { localUser, type Security, type SecurityModules } from "./security.ts";
import { HostLink } from "./shell/host-link.ts";
import { addressOf, type HostList, KnownHosts } from "./shell/known-hosts.ts";
import { leaderCalls } from "./shell/leader-calls.ts";
import type { RevokedServers } from "./shell/revoked-servers.ts";

export interface SecuredWorkerModules extends SecurityModules {
  readonly kv: RemoteKv;
  readonly machineId: string;
  readonly revoked: RevokedServers;
  /** A file under /run. */
  readonly hostListPath: string;
}

/** A server may have been removed while this worker was down, so logs wait for the first check-in. Announcements cannot: they lead to it. */
function routeCheck(firstCheckIn: Promise<true>, clock: Clock): RouteCheck {
  return async (user, { routeOptions, socket }, { onWorker }) => {
    // The calls between the hosts of a project must work without a leader.
    if (onWorker === "host" && user !== localUser) return null;
    const kind = user === localUser ? "local" : identityOf(clientCertificate(socket)?.subject ?? "")?.kind;
    if (kind === undefined || onWorker !== kind)
      return "this host is a worker; run the command on a server, or pass --credentials";
    const isAnnouncement = routeOptions.url === "/argosy/v1/announce";
    if (user === localUser || isAnnouncement || (await Promise.race([firstCheckIn, sleep(clock, checkInMs)])))
      return null;
    return "this worker has not reached the leader since it started; run agent status on it";
  };
}

export async function secureWorker(modules: SecuredWorkerModules): Promise<Security> {
  const { kv, files, settings, machineId, revoked, scope, clock, logger } = modules;
  const callLeader = leaderCalls({ ...modules, tls: revoked.dialing(modules.tls) });
  const known = new KnownHosts(modules.hostListPath, {
    fromLeader: callLeader,
    fromAnyServer: (path): Promise<HostList> =>
      callAny(link.servers, { method: "GET", path, tls: revoked.dialing(modules.tls), timeoutMs: checkInMs }),
    clock,
    logger,
  });
  const firstCheckIn = Promise.withResolvers<true>();
  const link = new HostLink(settings, {
    ...{ files, clock, logger },
    roleRequested: modules.roleRequested,
    stretch: () => modules.leader.stretch ?? 1,
    async checkIn(request) {
      const response = await callLeader<CheckedIn>("/self/check-in", request);
      const saved = revoked.add(response.revoked);
      firstCheckIn.resolve(true);
      known.checkedIn(response.tag);
      await saved;
      return response;
    },
    renew: (publicKey) => callLeader("/self/certificate", { publicKey }),
    serversChanged(servers, previous) {
      // The open connection may lead to the server that was removed.
      if (previous.some((url) => !servers.includes(url))) kv.switchServer();
      kv.setEndpoints(fromRandomStart(servers));
    },
  });
  const anonymous = await openAnonymous({ ...modules, joining: null });
  return {
    clusterKey: null,
    callLeader,
    checkIns: link,
    link,
    machineOf: async () => null,
    roleOf: () => null,
    hostAddresses: async () => [],
    async findHost(machine) {
      const host = await known.find((each) => each.machineId === machine);
      return host ? addressOf(host, revoked.dialing(modules.tls)) : null;
    },
    tls: {
      async admit(socket, certificate) {
        const identity = identityOf(certificate.subject);
        if (identity?.kind !== "worker") return revoked.admit(socket, certificate);
        return (await known.admit(socket, identity.id))
          ? null
          : `${userOf(identity)} is not a known host of the cluster`;
      },
      anonymous: anonymous.accept,
    },
    rpcs: { kv, admin: kv, gate: denyRpcs },
    async install(app, accessOf) {
      guardRoutes(app, { accessOf, check: routeCheck(firstCheckIn.promise, clock), audit: auditTo(logger) });
      await app.register(serveRoutes(announceRoutes, { link }));
    },
    auditLocal: (app, accessOf) =>
      auditRoutes(app, { accessOf, userOf: () => localUser, audit: auditTo(logger) }),
    start() {
      scope.defer(() => link.close());
      link.start();
    },
    hostProblems: () => [{ cause: "link", text: link.problem }],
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
      return { hosts: [own], problems: [] };
    },
  };
}
