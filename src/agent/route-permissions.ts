/** Applies the `permission` of the route declarations, on a cluster that was not created by `agent init`. An undeclared route needs root. */
import type { IncomingMessage } from "node:http";
import type { FastifyReply, FastifyRequest, onRequestHookHandler } from "fastify";
import { registryPrefix } from "../base/agent-keys.ts";
import { prefixEnd, utf8 } from "../base/bytes.ts";
import { isReading } from "../host/routes/core/access.ts";
import { recheckWith } from "../host/routes/upgrades.ts";
import { networkConfigKey } from "../network/api/network-config.ts";
import type { Caller } from "../store/api/dashboard.ts";
import type { HttpGuard, HttpKeys, HttpNeed, HttpVerdict } from "../store/api/http-guard.ts";
import { relayedHeader } from "../store/state/kv.ts";
import { fleetUrls } from "../units/api/fleet-routes.ts";
import { routeAccess } from "./routes.ts";

interface GuardOptions {
  /** The path of the overlay's keys. */
  readonly networkPrefix: string;
  readonly certificateUser?: (request: IncomingMessage) => string | null;
  readonly hasExternalEtcd?: boolean;
}

/** A hook for the root instance. */
export function guardHttp(options: GuardOptions, guard: HttpGuard): onRequestHookHandler {
  const needOf = needs(options);
  const admits = async (need: HttpNeed, request: FastifyRequest, reply: FastifyReply): Promise<boolean> => {
    const verdict = await authorize(need, request, options, guard);
    if (!verdict.ok) await refuse(request, reply, verdict);
    else
      recheckWith(request.raw, async () => {
        const later = await authorize(need, request, options, guard);
        return later.ok || later.status === 503;
      });
    return verdict.ok;
  };
  // Not an async hook, which would cost every request for a key a promise.
  return (request, reply, done) => {
    const need = needOf(request.method, request.routeOptions.url);
    if (need === null) done();
    else admits(need, request, reply).then((isAdmitted) => isAdmitted && done(), done);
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
    ...(options.hasExternalEtcd && { hasExternalEtcd: true }),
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
  const keys = {
    units: under(registryPrefix),
    network: under(`${options.networkPrefix}/`),
    "network-config": {
      key: utf8.encode(networkConfigKey(options.networkPrefix)),
      range_end: Buffer.alloc(0),
    },
  };
  return (method, route) => {
    if (route === undefined) return isReading(method) ? null : { type: "root" };
    const permission = routeAccess(method, route)?.permission ?? "root";
    if (permission === "none") return null;
    if (typeof permission === "string") return { type: permission };
    return {
      type: "read",
      keys: permission.read.map((name) => keys[name]),
      agents: permission.orAgent ?? false,
    };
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
  const code = fleetUrls.test(request.routeOptions.url ?? "") ? status : codes[status];
  await reply.code(status).send({ error: { code, message: problem, reason } });
}
