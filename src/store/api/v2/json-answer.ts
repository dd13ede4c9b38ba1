/** Answers of /v2/members and /v2/auth: JSON as Go's encoder ends it, and errors as `{"message":TEXT}` without that end. */
import type { FastifyReply } from "fastify";
import { AgentError } from "../../../base/errors.ts";
import { KvError } from "../../state/errors.ts";
import { statusOfKvError } from "../../state/wire/status.ts";
import { goJson } from "./go-json.ts";

/** What a client has done wrong, in the words that it gets. */
export interface HttpProblem {
  readonly status: number;
  readonly message: string;
}

/** Refuses a request. What was done before stays. */
export class ProblemError extends AgentError<{ code: "v2.problem"; problem: HttpProblem }> {
  override readonly name = "ProblemError";
  constructor(status: number, message: string) {
    super(message, { code: "v2.problem", problem: { status, message } });
  }
}

/** As bytes: to a text fastify would add a charset, which etcd does not have here. */
export function sendJsonText(reply: FastifyReply, status: number, text: string): FastifyReply {
  return reply.code(status).header("content-type", "application/json").send(Buffer.from(text));
}

export function sendJson(reply: FastifyReply, status: number, value: unknown): FastifyReply {
  return sendJsonText(reply, status, `${goJson(value)}\n`);
}

export function sendProblem(reply: FastifyReply, { status, message }: HttpProblem): FastifyReply {
  return sendJsonText(reply, status, goJson({ message }));
}

/** Wrong credentials and missing rights are one to v2's clients. Bugs are thrown on. */
export function problemOf(error: unknown): HttpProblem {
  if (error instanceof ProblemError) return error.detail.problem;
  if (!(error instanceof KvError)) throw error;
  const isRefusal = error.code.startsWith("auth.") && error.code !== "auth.invalid-management";
  if (isRefusal) return { status: 401, message: "Insufficient credentials" };
  return { status: 500, message: statusOfKvError(error).message };
}
