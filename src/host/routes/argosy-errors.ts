/** Failures of /argosy/v1 and their HTTP form: `{"error":{"code","message"}}`. */
import type { FastifyError, FastifyReply } from "fastify";
import { AgentError } from "../../base/errors.ts";

export type AgentApiErrorDetail =
  /** The body is not a network configuration; nothing was written. */
  | { readonly code: "agent-api.invalid-network-config" }
  /** A request that cannot be understood; nothing was done. */
  | { readonly code: "agent-api.invalid-request" }
  /** This host has no overlay, or no subnet in it yet. */
  | { readonly code: "agent-api.no-subnet" }
  /** As many of these requests as may be are under way. */
  | { readonly code: "agent-api.busy" }
  /** This agent has no route for the method and path. */
  | { readonly code: "agent-api.unknown-route" }
  /** Only clients of unsupported releases send this request; nothing was done. */
  | { readonly code: "agent-api.client-too-old" }
  /** The feature is not available with `--etcd-endpoints`. */
  | { readonly code: "agent-api.external-etcd" }
  /** Others can write the store without credentials, so nothing is started. */
  | { readonly code: "agent-api.open-store" }
  /** No network configuration has been set. */
  | { readonly code: "agent-api.no-network-config" };

export class AgentApiError extends AgentError<AgentApiErrorDetail> {
  override readonly name = "AgentApiError";
}

/** The HTTP status of each code; what is not listed is the store's or a part's own failure to answer now. */
const statusOf: Readonly<Record<string, number>> = {
  "agent-api.invalid-network-config": 400,
  "agent-api.no-network-config": 404,
  "agent-api.unknown-route": 404,
  "agent-api.client-too-old": 410,
  "agent-api.invalid-request": 400,
  // The command line takes status 400 for a cluster without secrets, and prints its own advice for 404.
  "agent-api.external-etcd": 400,
  "agent-api.no-subnet": 409,
  "agent-api.open-store": 409,
  "agent-api.busy": 429,
  "kv.request-too-large": 413,
  "kv.no-space": 507,
  "kv.too-many-requests": 429,
};

/** Answers with an operating error. Anything else is a bug and is thrown on. */
export function replyWithError(reply: FastifyReply, error: unknown): FastifyReply {
  const { code, statusCode, message } = (error ?? {}) as Partial<FastifyError>;
  // Fastify's errors for a body that it cannot read.
  if (`${code}`.startsWith("FST_ERR_CTP_") && statusCode && statusCode < 500)
    return reply.code(statusCode).send({ error: { code: "agent-api.invalid-request", message } });
  if (!(error instanceof AgentError)) throw error;
  const status = statusOf[error.code] ?? 503;
  // The client has passed the guard, so it is the agent's own user that the store rejects.
  const more =
    error.code === "auth.permission-denied"
      ? " for this agent's user; run agent status to see the missing permissions"
      : "";
  return reply.code(status).send({ error: { code: error.code, message: error.message + more } });
}
