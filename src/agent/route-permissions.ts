/**
 * Our own HTTP interfaces (fleet's, the agent's) reach the store as the agent itself. While auth is on, whoever could change
 * something there needs role root, and whoever reads needs READ on the keys that are shown. Closed by default: a route that is
 * not named here is for root. Judged by the route that the router found, never by the text of the URL.
 *
 *   health, metrics, version, debug variables    open, as with etcd
 *   the dashboard's files                        open; they hold no data
 *   JSON gateway, v2 API                         know their callers themselves
 *   POST /argosy/v1/machines/ID/report           for agents: who reports gets units, with all that is in their files
 *   GET /argosy/v1/host-logs/NAME                for agents, which merge the logs of all hosts
 *   GET /argosy/v1/engine/                       asked by agents of each other, too; both have a pass for it
 */

import type { IncomingMessage } from "node:http";
import type { FastifyReply, FastifyRequest, onRequestAsyncHookHandler } from "fastify";
import type { Caller } from "../api/dashboard.ts";
import type { HttpGuard, HttpKeys, HttpNeed, HttpVerdict } from "../api/http-guard.ts";
import { prefixEnd, utf8 } from "../base/bytes.ts";
import { networkConfigKey } from "../network/api/network-config.ts";
import { relayedHeader } from "../store/kv.ts";
import { registryPrefix } from "../units/core/registry.ts";

const reading: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);
const openRoutes =
  /^\/(?:(?:v3|v3beta|v3alpha|v2)\/|(?:version|health|metrics|debug\/vars)$|(?:livez|readyz|ui)(?:\/|$))/;
const reportRoute = "/argosy/v1/machines/:id/report";
const forwardRoute = "/argosy/v1/engine/services";
const serviceReads = [
  "/services",
  "/services/:name",
  "/services/:name/history",
  "/services/:name/explain",
  "/machines/:id/replicas",
  "/events",
];
const checkRoute = "/argosy/v1/network/check";
const fleetRoutes = /^\/(?:fleet\/v1|v1-alpha)(?:\/|$)/;

interface GuardOptions {
  /** The path of the overlay's keys. */
  readonly networkPrefix: string;
  readonly certificateUser?: (request: IncomingMessage) => string | null;
}

/** A hook for the root instance. */
export function guardHttp(options: GuardOptions, guard: HttpGuard): onRequestAsyncHookHandler {
  const needOf = needs(options);
  return async (request, reply) => {
    const need = needOf(request.method, request.routeOptions.url);
    if (need === null) return;
    const verdict = await authorize(need, request, options, guard);
    if (!verdict.ok) await refuse(request, reply, verdict);
  };
}

/** Without `agent init` there are two roles: root changes everything, and other users nothing. */
export async function describeCaller(
  request: FastifyRequest,
  options: GuardOptions,
  guard: HttpGuard,
): Promise<Caller> {
  const { ok } = await authorize({ type: "probe" }, request, options, guard);
  return {
    user: null,
    role: ok ? "admin" : "viewer",
    keyPrefixes: ok ? [""] : [registryPrefix, `${options.networkPrefix}/`],
  };
}

function authorize(
  need: HttpNeed,
  request: FastifyRequest,
  options: GuardOptions,
  guard: HttpGuard,
): Promise<HttpVerdict> {
  // A relayed request arrives with the certificate of the worker, not of its client.
  const isRelayed = request.headers[relayedHeader] !== undefined;
  return guard.judge(need, request.headers.authorization, {
    certificateUser: isRelayed ? null : (options.certificateUser?.(request.raw) ?? null),
    address: request.socket.remoteAddress,
  });
}

/** What the caller of a route needs; null: nothing. `route` is undefined where there is none. */
export function needs(options: {
  networkPrefix: string;
}): (method: string, route: string | undefined) => HttpNeed | null {
  const fleet = under(registryPrefix);
  const network = under(`${options.networkPrefix}/`);
  const config = { key: utf8.encode(networkConfigKey(options.networkPrefix)), range_end: Buffer.alloc(0) };
  const read = (keys: readonly HttpKeys[], agents = false): HttpNeed => ({ type: "read", keys, agents });
  const byRoute: ReadonlyMap<string, HttpNeed> = new Map([
    ["/argosy/v1/status", read([fleet, network])],
    ["/argosy/v1/whoami", read([fleet, network])],
    ["/argosy/v1/network/config", read([config])],
    ["/argosy/v1/network", read([network])],
    ["/argosy/v1/network/leases", read([network])],
    ["/argosy/v1/network/explain", read([network])],
    ["/argosy/v1/network/explain-service", read([fleet, network])],
    ["/argosy/v1/engine/machines", read([fleet], true)],
    ["/argosy/v1/engine/states", read([fleet], true)],
    ["/argosy/v1/engine/units", read([fleet], true)],
    ["/argosy/v1/engine/units/:name/explanation", read([fleet], true)],
    ["/argosy/v1/engine/units/:name/settled", read([fleet], true)],
    ["/argosy/v1/host-logs/:name", { type: "agent" }],
    ...serviceReads.map((path) => [`/argosy/v1${path}`, read([fleet])] as const),
    ["/argosy/v1/openapi.json", read([fleet])],
    ["/argosy/v1/units/:name/explain", read([fleet])],
    ["/argosy/v1/units/:name/settled", read([fleet])],
  ]);
  return (method, route) => {
    const reads = reading.has(method);
    if (route === undefined) return reads ? null : { type: "root" };
    if (openRoutes.test(route)) return null;
    if (route === reportRoute || route === forwardRoute) return { type: "agent" };
    if (!reads) return { type: route === checkRoute ? "probe" : "root" };
    return byRoute.get(route) ?? (fleetRoutes.test(route) ? read([fleet]) : { type: "root" });
  };
}

function under(prefix: string): HttpKeys {
  const key = utf8.encode(prefix);
  return { key, range_end: prefixEnd(key) };
}

const codes = {
  401: "auth.unauthenticated",
  403: "auth.permission-denied",
  503: "auth.unavailable",
} as const;

/** In the form of the interface: fleet's errors have numbers for codes. */
async function refuse(
  request: FastifyRequest,
  reply: FastifyReply,
  { status, problem, reason }: HttpVerdict & { ok: false },
): Promise<void> {
  if (status === 401) reply.header("www-authenticate", 'Basic realm="argosy"');
  const code = fleetRoutes.test(request.routeOptions.url ?? "") ? status : codes[status];
  await reply.code(status).send({ error: { code, message: problem, reason } });
}
