/** Registers declared routes with fastify. */
import { Readable } from "node:stream";
import type { FastifyInstance, FastifyPluginAsync, FastifyRequest, RouteShorthandOptions } from "fastify";
import { claimOf } from "../connections/http-memory.ts";
import { AgentApiError, replyWithError } from "./argosy-errors.ts";
import { removedRouteMessage } from "./core/removed-routes.ts";
import type { Declaration, RouteGroup } from "./route.ts";
import { paginated } from "./schema/pages.ts";
import { loadValidator } from "./schema/validation.ts";
import type { RequestCheck } from "./schema/validator.lazy.ts";

/** Register it without a prefix. */
export function serveRoutes<Modules>(
  group: RouteGroup<Modules>,
  modules: NoInfer<Modules>,
): FastifyPluginAsync {
  const { onError = replyWithError, invalid = invalidRequest } = group;
  return async (app) => {
    if (group.hasTextBodies) readBodiesAsText(app);
    if (group.hasStreamBodies) readBodiesAsStreams(app);
    app.setErrorHandler((error, _request, reply) => onError(reply, error, modules));
    for (const route of group.routes) {
      const { key, handle, bodyLimit, paging, options } = route;
      const [method = "", url = ""] = key.split(" ");
      if (!handle) continue;
      app.route({
        method,
        url,
        ...(bodyLimit && { bodyLimit }),
        ...(paging ? paginated(paging) : validated(route, invalid)),
        ...options?.(modules),
        handler: async (request, reply) => handle(request, modules, reply),
      });
    }
  };
}

/** Responds to unknown paths below /argosy/v1 in the API's form. The rest of the port responds in plain text, as etcd does. */
export async function unknownRoutes(root: FastifyInstance): Promise<void> {
  const plugin: FastifyPluginAsync = async (app) => {
    readBodiesAsText(app);
    app.setNotFoundHandler(({ method, url }, reply) => {
      const path = url.slice(0, 256).split("?")[0]!;
      const removal = removedRouteMessage(method, path);
      if (removal)
        return replyWithError(reply, new AgentApiError(removal, { code: "agent-api.client-too-old" }));
      const message = `this agent has no route ${method} ${path}; see /argosy/v1/openapi.json`;
      return replyWithError(reply, new AgentApiError(message, { code: "agent-api.unknown-route" }));
    });
  };
  await root.register(plugin, { prefix: "/argosy/v1" });
}

function readBodiesAsText(app: FastifyInstance): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser("*", { parseAs: "string" }, (_request, body, done) => done(null, body));
}

/** What the handler has read no longer counts against the memory budget. */
function readBodiesAsStreams(app: FastifyInstance): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser("*", ({ raw }, _payload, done) => {
    const claim = claimOf(raw);
    async function* chunks(): AsyncGenerator<Buffer> {
      // A handler that stops reading can still respond.
      for await (const chunk of raw.iterator({ destroyOnReturn: false })) {
        claim.consumed(chunk.length);
        yield chunk;
      }
    }
    done(null, Readable.from(chunks(), { objectMode: false }));
  });
}

function invalidRequest(message: string): Error {
  return new AgentApiError(message, { code: "agent-api.invalid-request" });
}

/** The hook runs after authorization, which is an onRequest hook. The validator loads on first use. */
function validated(route: Declaration, invalid: (message: string) => Error): RouteShorthandOptions {
  if (route.parsedByHandler || !(route.query || route.body)) return {};
  let check: RequestCheck | undefined;
  return {
    async preValidation(request: FastifyRequest) {
      check ??= loadValidator().compile(route);
      if (route.body) request.body ??= {};
      const problem = check(request);
      if (problem !== null) throw invalid(problem);
    },
  };
}
