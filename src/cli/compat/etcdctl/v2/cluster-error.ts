/** Why a request to the cluster failed, in the words of etcd's v2 client library. */

import { AgentError, errnoOf, messageOf } from "../../../../base/errors.ts";
import { escaping, printable } from "../../../../base/printable.ts";
import { CtlError, type ExitCode } from "../exit.ts";

/** Nobody served the request. `problems` has one for each server that was asked. */
export class ClusterError extends AgentError<{
  readonly code: "etcdctl.v2-cluster";
  readonly problems: readonly string[];
}> {
  override readonly name = "ClusterError";
  constructor(problems: readonly string[]) {
    const list = problems.map((problem, i) => escaping`error #${i}: ${problem}\n`);
    super(`client: etcd cluster is unavailable or misconfigured; ${list.join("; ")}`, {
      code: "etcdctl.v2-cluster",
      problems,
    });
  }
}

/** A server answered with a refusal, or with what is none of its answers; or the time was up. */
export class AnswerError extends AgentError<{ readonly code: "etcdctl.v2-answer"; readonly status: number }> {
  override readonly name = "AnswerError";
  constructor(message: string, status = 0) {
    super(printable(message), { code: "etcdctl.v2-answer", status });
  }
}

/** `Error:  WHY`, and for a cluster that does not answer each reason on a line once more. */
export function failed(exit: ExitCode, error: unknown): CtlError {
  const details =
    error instanceof ClusterError
      ? `\n${error.detail.problems.map((problem, i) => escaping`error #${i}: ${problem}\n`).join("")}`
      : "";
  return new CtlError(exit, `Error:  ${messageOf(error)}${details}`, { cause: error });
}

/** Why there was no answer at all, as Go says it where scripts may look for it. */
export function dialProblem(cause: unknown): string {
  // A name with several addresses: the last is as good as any.
  const error = cause instanceof AggregateError ? cause.errors.at(-1) : cause;
  const { address, port, hostname } = error as { address?: string; port?: number; hostname?: string };
  const errno = errnoOf(error);
  const what = errno === undefined ? undefined : reasons[errno];
  if (errno === "ENOTFOUND") return `dial tcp: lookup ${hostname}: no such host`;
  if (errno === "ECONNRESET") return "EOF";
  if (what === undefined) return messageOf(error);
  const host = address?.includes(":") ? `[${address}]` : address;
  return host === undefined ? what : `dial tcp ${host}:${port}: connect: ${what}`;
}

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  ETIMEDOUT: "connection timed out",
};
