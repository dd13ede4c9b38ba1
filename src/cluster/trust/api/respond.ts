/** How the routes of a secured cluster identify their callers and report errors. */
import type { FastifyReply, FastifyRequest } from "fastify";
import { AgentError, messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import { connectionUser } from "../../../host/connections/connection-user.ts";
import { KvError } from "../../../store/state/kv.ts";
import { statusOfKvError } from "../../../store/state/wire/status.ts";
import { httpStatusOf, TrustError } from "../core/errors.ts";

export const bodyLimit = 4096;

/** Every connection of the authenticated server has a user. */
export function callerOf(request: FastifyRequest): string {
  return connectionUser(request.raw.socket) ?? "";
}

/** For a route group. Errors of the store become `trust.unavailable`, and fastify's complaints about a request `trust.invalid`. */
export const trustErrors = {
  onError(reply: FastifyReply, error: unknown, { logger }: { readonly logger: Logger }): FastifyReply {
    if (error instanceof TrustError) return send(reply, httpStatusOf[error.code], error.code, error.message);
    if (error instanceof AgentError) {
      const problem = error instanceof KvError ? statusOfKvError(error).message : error.message;
      return send(
        reply,
        503,
        "trust.unavailable",
        `the store failed (${problem}); check agent status on a server`,
      );
    }
    const status = (error as { statusCode?: number }).statusCode ?? 500;
    if (status < 500) return send(reply, status, "trust.invalid", messageOf(error));
    logger.error({ error: messageOf(error), route: reply.request.routeOptions.url }, "request failed");
    return send(reply, 500, "trust.unavailable", "internal error; see the server's log");
  },
  invalid: (message: string): Error => new TrustError("trust.invalid", message),
};

/** The reason tells the command line to show the message instead of suggesting a password. */
export function send(
  reply: FastifyReply,
  status: number,
  code: string | number,
  message: string,
): FastifyReply {
  return reply.code(status).send({ error: { code, message, reason: "certificate" } });
}
