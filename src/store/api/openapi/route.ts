/** GET /argosy/v1/openapi.json. */
import type { FastifyInstance } from "fastify";
import { agentVersion } from "../../../base/version.ts";
import { readsUnits, users } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { object, text, where } from "../../../host/routes/schema/schema.ts";

export interface DocumentFacts {
  readonly version: string;
  /** The method or methods and the URL of each route that this agent has registered. */
  readonly routes: readonly (readonly [methods: string | readonly string[], url: string])[];
}

interface DocumentModules {
  readonly document: () => Buffer;
}

/** Call it before any route is added. `generate` runs on the first request. */
export function documentOf(
  app: FastifyInstance,
  generate: (facts: DocumentFacts) => string,
): DocumentModules {
  const routes: DocumentFacts["routes"][number][] = [];
  app.addHook("onRoute", ({ method, url }) => void routes.push([method, url]));
  let generated: Buffer | undefined;
  return { document: () => (generated ??= Buffer.from(generate({ version: agentVersion, routes }))) };
}

export const documentRoutes = {
  tag: "Agent",
  routes: [
    routesWith<DocumentModules>()("GET /argosy/v1/openapi.json", {
      summary: "Get this document",
      roles: users,
      onWorker: "local",
      permission: readsUnits,
      response: where(object({ openapi: text("3.1.0") }), { additionalProperties: true }),
      handle: (_request, { document }, reply) =>
        reply.type("application/json; charset=utf-8").send(document()),
    }),
  ],
} satisfies RouteGroup<DocumentModules>;
