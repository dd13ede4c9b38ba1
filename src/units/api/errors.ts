/** Answers of fleet's API that are failures (fleet.md 1.1), and how our errors become them. */
import type { FastifyReply } from "fastify";
import { AgentError } from "../../base/errors.ts";
import { KvError } from "../../store/state/kv.ts";
import { UnitsError } from "../core/errors.ts";

/** fleetctl's tests look for this text. */
const noStore = "fleet server unable to communicate with etcd";

const storeIsAway = new Set<string>([
  "kv.no-leader",
  "kv.unavailable",
  "kv.timeout",
  "kv.timeout-leader-lost",
  "kv.timeout-connection-lost",
  "kv.leader-changed",
  "kv.stopped",
]);

/** What the caller or an operator can mend; of other failures of the store fleet says nothing. */
const mendable: Readonly<Record<string, string>> = {
  "kv.no-space": "the store is full and rejects writes; run agent status for recovery steps",
  "auth.permission-denied":
    "this agent's user lacks permission on the unit registry keys; run agent status for details",
};

/** The store's rejections that the request itself causes. */
const badRequests: Readonly<Record<string, string>> = {
  "kv.request-too-large": "request exceeds the store's maximum request size",
  "kv.too-many-operations": "request has more changes than fit in one transaction; send fewer at a time",
};

export function replyError(reply: FastifyReply, code: number, message = ""): FastifyReply {
  return replyJson(reply.code(code), { error: { code, message } });
}

/** As bytes: fastify names a charset beside a text, and fleet names none. */
export function replyJson(reply: FastifyReply, body: object): FastifyReply {
  return reply.header("content-type", "application/json").send(Buffer.from(JSON.stringify(body)));
}

/** Anything thrown, as an answer: 503 while there is nobody to ask, fastify's own refusals as they are, else 500. */
export function replyThrown(reply: FastifyReply, error: unknown): FastifyReply {
  if (error instanceof UnitsError && error.code === "units.no-leader") return replyError(reply, 503, noStore);
  if (error instanceof KvError && error.code in badRequests)
    return replyError(reply, 400, badRequests[error.code]);
  if (error instanceof KvError)
    return storeIsAway.has(error.code)
      ? replyError(reply, 503, noStore)
      : replyError(reply, 500, mendable[error.code]);
  if (error instanceof AgentError) return replyError(reply, 500, error.message);
  const { statusCode, message } = error as { statusCode?: unknown; message?: unknown };
  if (typeof statusCode === "number" && statusCode < 500) {
    // Fastify would close the connection while the client still sends; of a body that is too long many then see that alone, and not the answer.
    reply.removeHeader("connection");
    return replyError(reply, statusCode, String(message));
  }
  throw error;
}
