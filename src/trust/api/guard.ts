/** Applies core/policy.ts to the authenticated HTTP routes and RPCs, and logs changes with their caller. */

import type { FastifyInstance, FastifyRequest } from "fastify";
import { connectionUser } from "../../api/connection-user.ts";
import type { Gate } from "../../api/v3/gate.ts";
import { assert } from "../../base/assert.ts";
import { hex } from "../../base/ids.ts";
import type { Logger } from "../../base/ports.ts";
import type { AdminClient } from "../../store/admin.ts";
import { KvError } from "../../store/kv.ts";
import { GrpcCode } from "../../store/wire/grpc-code.ts";
import { kvErrorOfStatus } from "../../store/wire/status.ts";
import { isReading, type RouteRule, routeRules, rpcRules } from "../core/policy.ts";
import type { CallerKind } from "../core/roles.ts";
import { audit, send } from "./respond.ts";

/** Why the user may not make this request, or null. */
export type RouteCheck = (
  user: string,
  request: FastifyRequest,
  rule: RouteRule,
) => Promise<string | null> | string | null;

/** Every connection of the authenticated server has a user. */
export function callerOf(request: FastifyRequest): string {
  return connectionUser(request.raw.socket) ?? "";
}

/** Call it before any route is added. */
export function guardRoutes(app: FastifyInstance, check: RouteCheck, logger: Logger): void {
  app.addHook("onRoute", ({ url }) =>
    assert(routeRules.has(url), `the route ${url} has no rule in trust/core/policy.ts`),
  );
  app.addHook("onRequest", async (request, reply) => {
    const { url } = request.routeOptions;
    // Without a route the response is 404.
    if (url === undefined) return;
    const problem = await check(callerOf(request), request, routeRules.get(url)!);
    // Fleet's errors have numeric codes.
    if (problem !== null)
      return send(reply, 403, url.startsWith("/argosy/") ? "auth.permission-denied" : 403, problem);
  });
  auditRoutes(app, callerOf, logger);
}

export function auditRoutes(
  app: FastifyInstance,
  userOf: (request: FastifyRequest) => string,
  logger: Logger,
): void {
  app.addHook("onSend", (request, reply, payload, done) => {
    const rule = routeRules.get(request.routeOptions.url ?? "");
    if (rule && !rule.routine && !isReading(request.method) && reply.statusCode < 300) {
      const action = `${request.method} ${request.url.split("?", 1)[0]}`;
      const details = {
        ...auditedFields(request.body),
        ...(typeof payload === "string" && auditedFields(parsed(payload))),
      };
      audit(logger, { caller: userOf(request), action, address: request.socket.remoteAddress, details });
    }
    done(null, payload);
  });
}

const auditedNames = ["id", "ID", "name", "user", "role", "prefix", "desiredState", "peerURLs"];

/** The fields that name what was changed. Never secrets, keys or unit contents. */
function auditedFields(message: unknown): object {
  const fields = typeof message === "string" ? parsed(message) : message;
  if (typeof fields !== "object" || fields === null) return {};
  const entries = Object.entries(fields).filter(([name]) => auditedNames.includes(name));
  return Object.fromEntries(entries.map(([name, value]) => [name, textOf(value).slice(0, 1024)]));
}

/** Never calls a method of the value, which comes from the client. */
function textOf(value: unknown): string {
  if (typeof value === "bigint") return hex(value);
  if (Array.isArray(value)) return value.filter((each) => typeof each === "string").join();
  return typeof value === "object" ? "" : String(value);
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** The certificate decides which RPCs a connection may use, whatever token it sends. */
export function guardRpcs(gate: Gate, kindOf: (user: string | undefined) => CallerKind | null): Gate {
  return {
    admit(path, metadata) {
      const kind = kindOf(metadata.certificateUser);
      if (kind === null || !rpcRules.get(path)?.includes(kind)) throw new KvError("auth.permission-denied");
      return gate.admit(path, metadata);
    },
    untilLeaderLost: (metadata, lost) => gate.untilLeaderLost?.(metadata, lost) ?? null,
  };
}

/** A worker has no store, and does not pass requests on to the servers. */
export const denyRpcs: Gate = {
  admit() {
    throw kvErrorOfStatus({
      code: GrpcCode.PERMISSION_DENIED,
      message: "this host is a worker; run the command on a server, or pass --credentials",
    });
  },
};

const auditedRpcs = /^(Member|MoveLeader|(User|Role)(?!Get|List))/;

export function auditRpcs(admin: AdminClient, logger: Logger): AdminClient {
  return {
    async call(name, request, options) {
      const response = await admin.call(name, request, options);
      if (auditedRpcs.test(name))
        audit(logger, { caller: options?.caller?.user ?? "", action: name, details: auditedFields(request) });
      return response;
    },
    snapshot(options) {
      audit(logger, { caller: options?.caller?.user ?? "", action: "Snapshot" });
      return admin.snapshot(options);
    },
  };
}
