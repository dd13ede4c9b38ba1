/** Connects the guard of a cluster started with flags to the store, the other members and the client port. */
import type { FastifyRequest, onRequestHookHandler } from "fastify";
import { registryPrefix } from "../base/agent-keys.ts";
import { prefixEnd, utf8 } from "../base/bytes.ts";
import { hex, MemberId } from "../base/ids.ts";
import { jsonOrNull } from "../base/json.ts";
import { type Clock, silent } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import { readOpenPorts } from "../cluster/trust/core/open-ports.ts";
import { StoreGuard, type StoreMember } from "../cluster/trust/shell/store-guard.ts";
import { callAgent, type PassHolder, StatusError, TransportError } from "../host/agent-client.ts";
import { AgentApiError, replyWithError } from "../host/routes/argosy-errors.ts";
import { clientTlsOptions } from "../host/tls/client-tls.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import { isLoopback } from "../host/urls.ts";
import { anonymous } from "../store/api/v3/gate.ts";
import { RemoteKv } from "../store/client/remote-kv.ts";
import { guestName } from "../store/server/auth/v2-callers.ts";
import type { Server } from "../store/server/server-types.ts";
import { type KvClient, KvError } from "../store/state/kv.ts";
import { PermissionType } from "../store/state/wire/admin-messages.ts";
import type { AgentConfig } from "./config/config.ts";
import { openAddressesOf, openPeerAddressesOf } from "./config/open-addresses.ts";
import type { StoreOfAgent } from "./store.ts";

interface Modules extends StoreOfAgent {
  readonly tls: Dialing;
  readonly pass: PassHolder;
  readonly scope: Scope;
  readonly clock: Clock;
}

/** A member that is down delays a start by this long. */
const timeoutMs = 1000;
/** A port that misses this counts as closed. */
const probeMs = 3000;
/** A probe sends nothing secret, and presents no certificate. */
const stranger: Dialing = () => clientTlsOptions({ insecureSkipVerify: true });

export function openStoreGuard(config: AgentConfig, modules: Modules): StoreGuard {
  const { server, tls, pass, scope, clock } = modules;
  const { store } = config;
  const { signal } = scope;
  let hasCaughtUp = false;
  void server?.published.then(() => {
    hasCaughtUp = true;
  });
  return new StoreGuard(
    {
      name: config.name,
      isAccepted: config.allowsUnauthenticatedUnits,
      clientAddresses: openAddressesOf(config),
      peerAddresses: openPeerAddressesOf(config),
      announcesTo: store.type === "servers" ? store.endpoints : [],
    },
    {
      clock,
      signal,
      async servesAnonymous() {
        // A server that is still catching up may not have seen that authentication is on.
        if (server && !hasCaughtUp && !server.store.auth.table.enabled) return null;
        if (server) return acceptsAnonymousWrites(server, config);
        if (await modules.uncertified?.isRejected()) return false;
        return readsAnonymously(modules.uncertified?.kv ?? modules.kv);
      },
      isEnabledLocally() {
        const client = server?.gate.lastToEnableAuth;
        return client ? client.hasCertificate || isLoopback(client.address.replace(/^::ffff:/, "")) : false;
      },
      members: () => otherMembers(config, modules),
      async exchange(url, ports) {
        if (store.type === "etcd") return "unsupported";
        const request = { method: "POST", path: "/argosy/v1/open-ports", json: { ports } } as const;
        try {
          const response = await callAgent(url, { ...request, tls, pass, signal, timeoutMs });
          return readOpenPorts(jsonOrNull(response)) ?? "unsupported";
        } catch (error) {
          if (error instanceof TransportError && error.isAborted) return null;
          if (error instanceof TransportError || error instanceof StatusError) return "unsupported";
          throw error;
        }
      },
      probe: (url, kind) => (kind === "client" ? probeClientPort(url, clock) : probePeerPort(url)),
    },
  );
}

/** Enabling authentication through the v2 API creates a guest, who may write everything. */
function acceptsAnonymousWrites({ store }: Server, { v2, network }: AgentConfig): boolean {
  const { table } = store.auth;
  if (!table.enabled) return true;
  const guest = table.user(guestName);
  if (!v2 || !guest?.options?.no_password) return false;
  if (table.isRoot(guest)) return true;
  const guarded = [registryPrefix, ...network.places.map(({ prefix }) => `${prefix}/`)].map(utf8.encode);
  return guest.roles
    .flatMap((role) => table.role(role)?.keyPermission ?? [])
    .filter(({ permType }) => permType !== PermissionType.READ)
    .some((range) => guarded.some((prefix) => overlaps(range, prefix)));
}

/** An empty end stands for one key, and a zero byte for no end (etcd.md 5.2). */
function overlaps(
  { key, range_end }: { key: Uint8Array; range_end: Uint8Array },
  prefix: Uint8Array,
): boolean {
  if (Buffer.compare(key, prefixEnd(prefix)) >= 0) return false;
  if (range_end.length === 0) return Buffer.compare(key, prefix) >= 0;
  return (range_end.length === 1 && range_end[0] === 0) || Buffer.compare(range_end, prefix) > 0;
}

/** A store that lets an anonymous client read has no authentication. Null if it does not respond. */
async function readsAnonymously(kv: KvClient): Promise<boolean | null> {
  const options = { caller: { ...anonymous, isRelayed: true }, signal: AbortSignal.timeout(probeMs) };
  try {
    await kv.range({ key: utf8.encode(registryPrefix), serializable: true }, options);
    return true;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return error.code.startsWith("auth.") ? false : null;
  }
}

/** Includes the endpoints that no member advertises, because a member's own URL may be one that works only on its host. */
async function otherMembers({ store }: AgentConfig, { kv, server }: Modules): Promise<StoreMember[] | null> {
  let listed = server?.store.members.list();
  try {
    listed ??= (await kv.memberList({}, { signal: AbortSignal.timeout(timeoutMs) })).members;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return null;
  }
  const members = listed
    .filter(({ ID }) => ID !== server?.identity.memberId)
    .map(({ ID, name, clientURLs, peerURLs }) => ({
      id: hex(ID),
      name,
      clientUrls: clientURLs,
      peerUrls: peerURLs,
      isConnected: server?.transport.active().has(MemberId(ID)) ?? false,
    }));
  const unlisted = (store.type === "member" ? [] : store.endpoints)
    .filter((url) => !members.some(({ clientUrls }) => clientUrls.includes(url)))
    .map((url) => ({ id: url, name: "", clientUrls: [url], peerUrls: [] }));
  return [...members, ...unlisted];
}

async function probeClientPort(url: string, clock: Clock): Promise<boolean> {
  const options = { endpoints: [url], requestTimeoutMs: probeMs, handshakeTimeoutMs: probeMs };
  const kv = new RemoteKv({ ...options, tls: stranger }, { clock, logger: silent });
  try {
    return (await kv.canConnect()) && (await readsAnonymously(kv)) === true;
  } finally {
    kv.close();
  }
}

/** A peer port that requires certificates sends no HTTP response at all. */
function probePeerPort(url: string): Promise<boolean> {
  return callAgent(url, { method: "GET", path: "/version", tls: stranger, timeoutMs: probeMs }).then(
    () => true,
    (error: unknown) => error instanceof StatusError,
  );
}

/** The routes that start replicas, run a command or a container without a unit, or put files into a volume. fleet's API checks for itself. */
const startingRoutes: readonly RegExp[] = [
  /^POST \/argosy\/v1\/(deploys|rebalance|host-backup)$/,
  /^POST \/argosy\/v1\/services\/:name\/(scale|restart|runs|rollback)$/,
  /^POST \/argosy\/v1\/projects\/:name\/(rollback|releases|releases\/rollback|drills)$/,
  /^POST \/argosy\/v1\/volumes\/:id\/(move|reset|revert|import|restore)$/,
  /^POST \/argosy\/v1\/host-volumes\/(import|pull|settle|receive-\w+|pool-(receive|promote|branch|clone|copy|move|drill))$/,
  /^GET \/argosy\/v1\/(services\/:name\/session|host-sessions\/:unit)$/,
];

function isStarting({ method, params, routeOptions: { url } }: FastifyRequest): boolean {
  if (!url?.startsWith("/argosy/")) return false;
  const { operation = "" } = params as { operation?: string };
  const route = `${method} ${url}`.replace(":operation", () => operation);
  return startingRoutes.some((pattern) => pattern.test(route));
}

/** An onRequest hook for the root instance. Add it after authorization. */
export function rejectStarts(guard: StoreGuard): onRequestHookHandler {
  return (request, reply, done) => {
    if (!isStarting(request)) done();
    else
      guard.refusal().then((refusal) => {
        if (refusal === null) done();
        else void replyWithError(reply, new AgentApiError(refusal, { code: "agent-api.open-store" }));
      }, done);
  };
}
