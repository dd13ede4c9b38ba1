/** Puts together the security of a server of a cluster created by `agent init`. */

import type { FastifyRequest } from "fastify";
import { utf8 } from "../../base/bytes.ts";
import { AgentError } from "../../base/errors.ts";
import { MemberId } from "../../base/ids.ts";
import { lazy } from "../../base/lazy.ts";
import { formatKnownTo } from "../../base/previous-release/hosts.ts";
import { repeatAligned } from "../../base/repeat.ts";
import { TaskLoop } from "../../base/task-loop.ts";
import { grantOf, hideValuesFrom, setGrant } from "../../host/connections/connection-user.ts";
import { grantIn, type Roles } from "../../host/routes/core/access.ts";
import { serveRoutes } from "../../host/routes/serve-routes.ts";
import { isEncrypted } from "../../network/core/config.ts";
import { skydnsPrefix } from "../../network/core/skydns-prefix.ts";
import { type Caller, callerRoutes } from "../../store/api/dashboard.ts";
import { followPrefix } from "../../store/client/follow-prefix.ts";
import type { Server } from "../../store/server/server-types.ts";
import { openAnonymous } from "./api/anonymous.ts";
import { type AuditLog, audited, auditKeys, auditRoutes, auditRpcs, auditTo } from "./api/audit.ts";
import { guardRoutes, guardRpcs, type RouteCheck } from "./api/guard.ts";
import { hostRoutes } from "./api/host-routes.ts";
import { callerOf } from "./api/respond.ts";
import { roleRoutes } from "./api/role-routes.ts";
import { credentialRoutes } from "./api/routes.ts";
import { TrustError } from "./core/errors.ts";
import { hostNameOf, serviceNameOf, userOf } from "./core/identity.ts";
import { keyProblems } from "./core/key-rotation.ts";
import { checkInMs, type HostView } from "./core/messages.ts";
import { clientUrlOf, type HostRecord, networkPrefix, trustPrefix } from "./core/records.ts";
import { type CallerKind, callerKindOf, clusterPrefixes, roleOfHost, viewerPrefixes } from "./core/roles.ts";
import { authorizedKeys } from "./core/ssh-access.ts";
import { callAny, callHost } from "./host/call.ts";
import { writeSshKeys } from "./host/ssh-user.ts";
import {
  type CallLeader,
  localUser,
  type RemovalCheck,
  type RoleCheck,
  type Security,
  type SecurityModules,
} from "./security.ts";
import { addRole } from "./shell/accounts.ts";
import { Authority } from "./shell/authority.ts";
import { ClusterKey, openEncryptionKey } from "./shell/cluster-key.ts";
import type { Connections } from "./shell/connections.ts";
import { Credentials } from "./shell/credentials.ts";
import { stretchElections } from "./shell/election-timeout.ts";
import { guardedKv } from "./shell/guarded-kv.ts";
import { HostLink } from "./shell/host-link.ts";
import { Hosts } from "./shell/hosts.ts";
import { isRunning } from "./shell/is-running.ts";
import { addressOf } from "./shell/known-hosts.ts";
import { leaderCalls } from "./shell/leader-calls.ts";
import { migrateOldViewers } from "./shell/old-viewers.ts";
import { RecordStore } from "./shell/record-store.ts";
import { Roster } from "./shell/roster.ts";
import { ServiceAccounts } from "./shell/service-accounts.ts";
import { limitServices } from "./shell/service-kv.ts";
import { passOnLeadership } from "./shell/witness.ts";

export interface SecuredServerModules extends SecurityModules {
  readonly server: Server;
  readonly connections: Connections;
}

/** `idle` applies while the store stays the same and only expiry can make work. */
const housekeepingMs = { usual: 2000, idle: 30_000 };

export async function secureServer(modules: SecuredServerModules): Promise<Security> {
  const { server, connections, files, settings, scope, clock, logger } = modules;
  const records = new RecordStore(server, clock);
  const auditLogs = [auditTo(logger)];
  const audit: AuditLog = (...entry) => {
    for (const log of auditLogs) log(...entry);
  };
  const encryptionKey = await openEncryptionKey(files, logger);
  const clusterKey = new ClusterKey(encryptionKey, { kv: server.kv, records, files });
  const authority = new Authority({ address: settings.address }, { server, records, clusterKey, clock });
  const credentials = new Credentials({ admin: server.admin, records, authority, clock });
  const hosts = new Hosts({ server, records, authority, clock });
  const roster = new Roster({
    server,
    records,
    authority,
    clusterKey,
    hosts,
    announce: announcer(modules),
    audit: (action, details) =>
      audit({ caller: userOf({ kind: "server", name: settings.name }), action, details }),
    clock,
    logger,
  });
  const callLeader = leaderCalls(modules);
  const listHosts = (): Promise<HostView[]> => hostsAsSeenByLeader({ server, roster, callLeader });
  const { name } = settings;
  const link = new HostLink(settings, {
    ...{ files, clock, logger },
    checkIn(given) {
      const request = { ...given, encryptionKey: encryptionKey?.publicKey };
      return callLeader("/self/check-in", request, () => roster.checkIn(name, request));
    },
    renew: (publicKey) =>
      callLeader("/self/certificate", { publicKey }, () => hosts.renew(name, publicKey, "linearizable")),
    roleRequested: modules.roleRequested,
    clusterState: () => clusterStateOf(server),
    renewAlone: (publicKey) => hosts.renew(name, publicKey, "local"),
  });
  const anonymous = await openAnonymous({
    ...modules,
    joining: {
      hello: async () => ({ ...(await authority.hello()), encrypted: await hasEncryptedOverlay(server) }),
      join: (request, address) =>
        hosts.join(request, {
          isUp: (taken) => isRunning(taken, listHosts, modules.clock),
          audited: (details, change) =>
            audited(audit, { caller: `token:${request.token}`, action: "join", address, details }, change, [
              { message: `host ${request.name} added` },
            ]),
        }),
    },
  });
  const kindOf = (user: string | null | undefined): CallerKind | null => {
    // Before a joining server has received the users, root must still be able to ask for its status.
    if (user === localUser) return "admin";
    const roles = user ? server.store.auth.table.user(user)?.roles : undefined;
    if (!roles) return null;
    return serviceNameOf(user) === null ? callerKindOf(roles) : "service";
  };
  connections.attach({ records, hasUser: (user) => kindOf(user) !== null });
  let sshProblem: string | null = null;
  let witnesses: readonly HostRecord[] = [];
  const applyRecords = async (): Promise<number> => {
    // A joining server has no records at first.
    if (!(await records.findAuthority("local"))) return Number.POSITIVE_INFINITY;
    const state = await records.state("local");
    witnesses = state.hosts.filter(({ isWitness }) => isWitness);
    authority.witnesses = new Set(witnesses.map(({ address }) => address));
    if (!settings.isWitness)
      await writeSshKeys(settings.cluster, authorizedKeys(state)).catch((error: Error) => {
        sshProblem = `${error.message}; run the agent as root on a host with useradd`;
        throw error;
      });
    sshProblem = null;
    // Restores the keys if another program deletes them.
    return state.credentials.some(({ sshKey }) => sshKey) ? 60_000 : Number.POSITIVE_INFINITY;
  };
  const removalChecks: RemovalCheck[] = [];
  const assertRemovable = async (host: string, leavesData: boolean): Promise<void> => {
    for (const check of removalChecks) {
      const problem = await check(host, leavesData);
      if (problem !== null) throw new TrustError("trust.conflict", problem);
    }
  };
  const roleChecks: RoleCheck[] = [];
  const roles = lazy(async () => {
    const { RoleChanges } = await import("./shell/role-changes.ts");
    return new RoleChanges(name, { server, records, authority, hosts, listHosts, checks: roleChecks, clock });
  });

  return {
    onAudit: (log) => void auditLogs.push(log),
    onRemoval: (check) => void removalChecks.push(check),
    onRoleChange: (check) => void roleChecks.push(check),
    clusterKey,
    isWitness: settings.isWitness,
    callLeader,
    checkIns: roster,
    useHostStates(states) {
      roster.contacts.storedAsGone = new Set(states.hosts.flatMap(({ id, gone }) => (gone ? id : [])));
      connections.cutOff(states);
    },
    link,
    serviceAccounts: new ServiceAccounts({ server, records, authority }),
    async machineOf(request) {
      const caller = hostNameOf(callerOf(request));
      return caller === null ? null : ((await records.get("hosts", caller, "local"))?.machineId ?? null);
    },
    roleOf: (request) => kindOf(callerOf(request)),
    witnesses: () => new Map(witnesses.map(({ name }) => [name, isConnected(name, server) === true])),
    servers: () => hosts.servers(),
    credentials: async () => (await records.state("local")).credentials,
    async hostAddresses() {
      const listed = await records.list("hosts", "local");
      // `state` rejects on a server that has not received the records yet.
      const hosts = listed.length > 0 ? listed : (await records.state("local")).hosts;
      return hosts.map((host) => addressOf(host, modules.tls));
    },
    async findHost(machineId) {
      const host = (await records.list("hosts", "local")).find((each) => each.machineId === machineId);
      return host ? addressOf(host, modules.tls) : null;
    },
    knownFormats: async () => (await records.list("hosts", "linearizable")).map(formatKnownTo),
    tls: {
      admit: (socket, certificate) => connections.admit("client", socket, certificate),
      anonymous: anonymous.accept,
    },
    rpcs: {
      kv: auditKeys(
        limitServices({
          kv: guardedKv({ kv: server.kv, records, kindOf, clock, logger }),
          leases: () => server.store.leases.table.values(),
          clock,
        }),
        (user) => kindOf(user) === "worker" || kindOf(user) === "service",
        audit,
      ),
      admin: auditRpcs(server.admin, audit),
      gate: guardRpcs(server.gate, kindOf),
    },
    async install(app, accessOf) {
      // Clients save the list in their credentials file. Hosts get it at their check-in.
      app.addHook("onRequest", (request, reply, done) => {
        if (hostNameOf(callerOf(request)) === null)
          reply.raw.setHeader("argosy-servers", authority.serverUrls.join());
        done();
      });
      guardRoutes(app, { accessOf, check: routeCheck(kindOf, records), audit });
      const describeCaller = (request: FastifyRequest): Caller => {
        const user = callerOf(request);
        const role = kindOf(user) as Caller["role"];
        const grant = grantOf(request);
        if (grant)
          return {
            user,
            role,
            ...grant,
            deleteData: grant.deleteData === true,
            keyPrefixes: [],
          };
        const readable = role === "viewer" ? viewerPrefixes : clusterPrefixes;
        return { user, role, keyPrefixes: role === "admin" ? [""] : readable };
      };
      const removeHost = (removed: string, force: boolean): Promise<void> =>
        remove({ name: removed, force }, { hosts, authority }, modules);
      const rotateKey = (): Promise<string> => clusterKey.rotate();
      await app.register(serveRoutes(callerRoutes, { describeCaller }));
      await app.register(
        serveRoutes(hostRoutes, {
          hosts,
          roster,
          records,
          listHosts,
          removeHost,
          assertRemovable,
          clock,
          logger,
        }),
      );
      await app.register(serveRoutes(roleRoutes, { roles, logger }));
      await app.register(
        serveRoutes(credentialRoutes, { authority, credentials, clusterKey, rotateKey, logger }),
      );
    },
    auditLocal: (app, accessOf) => auditRoutes(app, { accessOf, userOf: () => localUser, audit }),
    start() {
      scope.defer(() => link.close());
      link.start();
      const reader = new TaskLoop(
        { action: "apply the records of hosts and credentials", step: applyRecords },
        { signal: scope.signal, clock, logger },
      );
      watchRecords({ roster, clusterKey, reader }, modules);
      const migrateViewers = async (): Promise<number> => {
        // This server's copy of the roles is then current.
        await records.authority("linearizable");
        await migrateOldViewers(server.store.auth.table, server.admin);
        return Number.POSITIVE_INFINITY;
      };
      new TaskLoop(
        { action: "hide the variables from old viewers", step: migrateViewers },
        { signal: scope.signal, clock, logger },
      );
      if (settings.isWitness) passOnLeadership(records, modules);
      stretchElections(modules);
      keepTending(roster, clusterKey, modules);
    },
    hostProblems: () => [
      { cause: "link", text: link.problem },
      { cause: "ssh", text: sshProblem },
    ],
    async status() {
      const state = await records.state("local");
      return {
        hosts: await listHosts(),
        problems: keyProblems(state.authority),
        unencrypted: state.hosts.filter((host) => host.allowsUnencrypted).map((host) => host.address),
      };
    },
  };
}

function clusterStateOf({ shell, transport }: Server): string {
  const link = shell.leader === null ? undefined : transport.active().get(shell.leader);
  return `${shell.term} ${shell.leader} ${shell.applied} ${link?.connectedSince}`;
}

async function hasEncryptedOverlay({ kv }: Server): Promise<boolean> {
  const { kvs } = await kv.range({ key: utf8.encode(`${networkPrefix}/config`), serializable: true });
  return kvs.some(({ value }) => isEncrypted(utf8.decode(value)));
}

function routeCheck(kindOf: (user: string) => CallerKind | null, records: RecordStore): RouteCheck {
  return async (user, request, { roles, ownMachine }) => {
    const kind = kindOf(user);
    if (kind === null) return `the user ${user} of the client certificate does not exist`;
    if (!roles.includes(kind))
      return `permission denied: ${user} (${kind}) may not ${request.method} ${request.routeOptions.url}${rolesHint(roles)}`;
    if (kind === "viewer") hideValuesFrom(request);
    if (kind === "deployer")
      setGrant(request, grantIn((await records.get("credentials", user, "local")) ?? {}));
    if (kind !== "worker" || ownMachine === undefined) return null;
    const host = await records.get("hosts", hostNameOf(user) ?? "", "local");
    const isOwn =
      host !== undefined && host.machineId === (request.params as Record<string, string>)[ownMachine];
    return isOwn ? null : `permission denied: ${user} may report only for the machine ID that it joined with`;
  };
}

function rolesHint(roles: Roles): string {
  const role = (["viewer", "operator", "admin"] as const).find((each) => roles.includes(each));
  return role ? `; this needs the ${role} role` : "";
}

/** Without a leader, this server still knows which other servers it is connected to. */
async function hostsAsSeenByLeader(modules: {
  server: Server;
  roster: Roster;
  callLeader: CallLeader;
}): Promise<HostView[]> {
  const { server, roster, callLeader } = modules;
  const own = async (): Promise<{ hosts: HostView[] }> => ({ hosts: await roster.list() });
  const { hosts } = await callLeader("/hosts?local", undefined, own).catch((error: unknown) => {
    if (error instanceof AgentError) return own();
    throw error;
  });
  return hosts.map((host) => {
    const isUp = host.state === "unknown" ? isConnected(host.name, server) : undefined;
    return isUp === undefined ? host : { ...host, state: isUp ? "up" : "down" };
  });
}

/** Undefined for a host that is not a member. */
function isConnected(host: string, { store, identity, transport }: Server): boolean | undefined {
  const member = store.members.list().find(({ name }) => name === host);
  return member && (member.ID === identity.memberId || transport.active().has(MemberId(member.ID)));
}

/** A server cannot finish its own removal, so it asks another one. */
async function remove(
  { name, force }: { name: string; force: boolean },
  { hosts, authority }: { hosts: Hosts; authority: Authority },
  { settings, tls }: SecurityModules,
): Promise<void> {
  if (name !== settings.name) return hosts.remove(await hosts.find(name, "linearizable"));
  const others = authority.serverUrls.filter((url) => url !== clientUrlOf(settings.address));
  if (others.length === 0)
    throw new TrustError(
      "trust.conflict",
      `${name} is the only server; to delete the cluster, run agent reset --force on it`,
    );
  await callAny(others, {
    method: "DELETE",
    path: `/hosts/${name}${force ? "?force=true" : ""}`,
    tls,
    timeoutMs: 20_000,
  });
}

/** Workers do not know the addresses of a cluster that was restored onto new hosts. */
function announcer({
  tls,
  logger,
}: SecurityModules): (worker: HostRecord, servers: readonly string[]) => Promise<void> {
  return async (worker, servers) => {
    const { name, address } = worker;
    const call = {
      method: "POST",
      path: "/announce",
      body: { servers },
      tls: addressOf(worker, tls).tls,
      timeoutMs: checkInMs,
    } as const;
    await callHost(clientUrlOf(address), call).catch((error: unknown) =>
      logger.debug({ host: name, error }, "worker is unreachable"),
    );
  };
}

function watchRecords(
  { roster, clusterKey, reader }: { roster: Roster; clusterKey: ClusterKey; reader: TaskLoop },
  { server, connections, scope, clock, logger }: SecuredServerModules,
): void {
  const changed = (): void => {
    roster.recordsChanged();
    reader.wake();
    void connections.closeRevoked();
    clusterKey.save().catch((error: unknown) => {
      if (!(error instanceof AgentError)) throw error;
      logger.debug({ error }, "failed to update cluster.key; will retry");
    });
  };
  const following = followPrefix(
    { prefix: trustPrefix, recovery: "list", backoffMs: { first: 100, max: 1000 } },
    { kv: server.kv, clock, logger, follower: { reset: changed, change: changed, failed: changed } },
  );
  scope.defer(() => following.close());
}

/** Workers serve SkyDNS records. Clusters that were created by an older build lack the permission. */
async function letWorkersReadSkydns({ admin }: Server): Promise<void> {
  const role = roleOfHost("worker");
  const { perm } = await admin.call("RoleGet", { role });
  if (!perm.some(({ key }) => utf8.decode(key) === skydnsPrefix))
    await addRole(admin, role, "READ", [skydnsPrefix]);
}

function keepTending(
  roster: Roster,
  clusterKey: ClusterKey,
  { server, scope, clock, logger }: SecuredServerModules,
): void {
  let isBusy = false;
  let hasGranted = false;
  let idle = { state: "", until: 0 };
  const work = async (state: string): Promise<void> => {
    const hasMore = await roster.tend();
    if (roster.isLeader) await clusterKey.finishRotation();
    await clusterKey.save();
    if (!hasGranted && roster.isLeader) {
      await letWorkersReadSkydns(server);
      hasGranted = true;
    }
    if (!hasMore) idle = { state, until: clock.now() + housekeepingMs.idle };
  };
  const tend = async (): Promise<void> => {
    const state = clusterStateOf(server);
    if (isBusy || (state === idle.state && clock.now() < idle.until)) return;
    isBusy = true;
    await work(state).catch((error: unknown) => {
      if (!(error instanceof AgentError)) throw error;
      logger.debug({ error }, "housekeeping failed; will retry");
    });
    isBusy = false;
  };
  scope.defer(repeatAligned(clock, housekeepingMs.usual, () => void tend()));
}
