/** The HTTP form of the errors of services, logs and secrets. */
import type { FastifyReply } from "fastify";
import { ServiceError, statusOfServiceError } from "../../../../cluster/records/core/service-error.ts";
import { replyWithError } from "../../../../host/routes/argosy-errors.ts";

/** For a route group. */
export const serviceErrors = {
  /** Anything but an AgentError is a bug and is thrown on. */
  onError(reply: FastifyReply, error: unknown): FastifyReply {
    if (!(error instanceof ServiceError)) return replyWithError(reply, error);
    const { code, at } = error.detail;
    return reply.code(statusOfServiceError[code]).send({ error: { code, message: error.message, at } });
  },
  invalid: (message: string): Error => new ServiceError("services.invalid", message),
};

/** Replaces an error of the body parser, whose message may quote a secret in the body. */
export function withoutBody(error: unknown, expected: string): unknown {
  if (((error as { statusCode?: number }).statusCode ?? 500) >= 500) return error;
  return new ServiceError("services.invalid", `the request body must be ${expected}`);
}
