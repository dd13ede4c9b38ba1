/** Checks the roles of the callers of HTTP routes and RPCs, and logs changes with their caller. */

import type { FastifyInstance, FastifyRequest } from "fastify";
import { assert } from "../../../base/assert.ts";
import type { Access, AccessOf } from "../../../host/routes/core/access.ts";
import { recheckWith } from "../../../host/routes/upgrades.ts";
import type { Gate } from "../../../store/api/v3/gate.ts";
import { KvError } from "../../../store/state/kv.ts";
import { GrpcCode } from "../../../store/state/wire/grpc-code.ts";
import { kvErrorOfStatus } from "../../../store/state/wire/status.ts";
import { rpcRules } from "../core/policy.ts";
import type { CallerKind } from "../core/roles.ts";
import { type AuditLog, auditRoutes } from "./audit.ts";
import { callerOf, send } from "./respond.ts";

/** Why the user may not make this request, or null. */
export type RouteCheck = (
  user: string,
  request: FastifyRequest,
  access: Access,
) => Promise<string | null> | string | null;

/** Call it before any route is added. */
export function guardRoutes(
  app: FastifyInstance,
  { accessOf, check, audit }: { accessOf: AccessOf; check: RouteCheck; audit: AuditLog },
): void {
  app.addHook("onRoute", ({ method, url }) => {
    for (const each of [method].flat())
      assert(accessOf(each, url) !== undefined, `the route ${each} ${url} is in no group of agent/routes.ts`);
  });
  app.addHook("onRequest", async (request, reply) => {
    const { url } = request.routeOptions;
    // Without a route the response is 404.
    if (url === undefined) return;
    const problemNow = async () => check(callerOf(request), request, accessOf(request.method, url)!);
    const problem = await problemNow();
    recheckWith(request.raw, async () => (await problemNow()) === null);
    // Fleet's errors have numeric codes.
    if (problem !== null)
      return send(reply, 403, url.startsWith("/argosy/") ? "auth.permission-denied" : 403, problem);
  });
  auditRoutes(app, { accessOf, userOf: callerOf, audit });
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
