/** The service routes. Register them with the prefix /argosy/v1. The bodies are described in core/views.ts. */
import type { FastifyPluginAsync } from "fastify";
import { ServiceError } from "../core/errors.ts";
import { serviceLimits } from "../core/spec.ts";
import { replyWithServiceError } from "../error-reply.ts";
import type { EventFeed } from "../shell/event-feed.ts";
import type { ForwardedCall, LeaderAccess } from "../shell/leader-access.ts";

interface Request {
  Params: { name: string; id: string };
  Querystring: Record<string, unknown>;
  Body: Record<string, unknown> | null | undefined;
}

const bodyLimit = 2 * serviceLimits.servicesPerDeploy * serviceLimits.specBytes;

export function serviceRoutes({
  leader,
  events,
}: {
  readonly leader: LeaderAccess;
  readonly events: EventFeed;
}): FastifyPluginAsync {
  return async (api) => {
    api.setErrorHandler((error, _request, reply) => replyWithServiceError(reply, error));
    api.post<Request>("/deploys", { bodyLimit }, async ({ body }) => {
      const { services, dryRun = false } = fieldsOf(body, ["services", "dryRun"]);
      if (typeof dryRun !== "boolean") throw invalid('"dryRun" must be true or false');
      return leader.call("deploy", services, dryRun);
    });
    api.get("/services", () => leader.call("list"));
    api.get<Request>("/services/:name", ({ params }) => leader.call("status", params.name));
    api.delete<Request>("/services/:name", ({ params }) => leader.call("remove", params.name));
    api.get<Request>("/services/:name/history", ({ params }) => leader.call("history", params.name));
    api.get<Request>("/services/:name/explain", ({ params }) => leader.call("explain", params.name));
    api.post<Request>("/services/:name/restart", ({ params }) => leader.call("restart", params.name));
    api.post<Request>("/services/:name/scale", async ({ params, body }) =>
      leader.call("scale", params.name, fieldsOf(body, ["replicas"]).replicas),
    );
    api.post<Request>("/services/:name/rollback", async ({ params, body }) =>
      leader.call("rollback", params.name, fieldsOf(body, ["version"]).version),
    );
    api.post<Request>("/rebalance", async ({ body }) => {
      const { services = [] } = fieldsOf(body, ["services"]);
      if (!Array.isArray(services) || services.some((name) => typeof name !== "string"))
        throw invalid('"services" must be a list of names');
      return leader.call("rebalance", services);
    });
    api.get<Request>("/machines/:id/replicas", ({ params }) => leader.call("replicasOn", params.id));
    api.get<Request>("/events", async ({ query }) => {
      const service = query.service === undefined ? undefined : String(query.service);
      return events.page({ after: countOf(query, "after"), waitMs: countOf(query, "wait"), service });
    });
    api.post<Request>("/engine/services", { bodyLimit }, async ({ body }) => {
      if (typeof body?.operation !== "string" || !Array.isArray(body.args))
        throw invalid('"operation" and "args" are required');
      return leader.perform(body as unknown as ForwardedCall);
    });
  };
}

/** A misspelt `dryRun` must not deploy. */
function fieldsOf(body: unknown, known: readonly string[]): Record<string, unknown> {
  const fields = body ?? {};
  if (typeof fields !== "object" || Array.isArray(fields))
    throw invalid("the request body must be a JSON object");
  const unknown = Object.keys(fields).find((key) => !known.includes(key));
  if (unknown === undefined) return fields as Record<string, unknown>;
  throw invalid(`unknown field ${JSON.stringify(unknown.slice(0, 100))}; the fields are ${known.join(", ")}`);
}

function countOf(query: Record<string, unknown>, name: string): number {
  const text = String(query[name] ?? 0);
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw invalid(`the parameter "${name}" must be a whole number`);
}

function invalid(message: string): ServiceError {
  return new ServiceError("services.invalid", message);
}
