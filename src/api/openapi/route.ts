/** GET /argosy/v1/openapi.json. */
import type { FastifyInstance } from "fastify";
import { agentVersion } from "../../base/version.ts";

export interface DocumentFacts {
  readonly version: string;
  /** The method or methods and the URL of each route that this agent has registered. */
  readonly routes: readonly (readonly [methods: string | readonly string[], url: string])[];
}

/** Call it before other routes are added. `load` runs on the first request. */
export function openApiRoute(
  app: FastifyInstance,
  load: () => { generate(facts: DocumentFacts): string },
): void {
  const routes: DocumentFacts["routes"][number][] = [];
  app.addHook("onRoute", ({ method, url }) => void routes.push([method, url]));
  let document: Buffer | undefined;
  app.get("/argosy/v1/openapi.json", (_request, reply) => {
    document ??= Buffer.from(load().generate({ version: agentVersion, routes }));
    return reply.type("application/json; charset=utf-8").send(document);
  });
}
