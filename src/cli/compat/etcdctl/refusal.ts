/** A refusal of the store, or its silence, in the words of etcd's client library. */
import { messageOf } from "../../../base/errors.ts";
import { KvError } from "../../../store/state/errors.ts";
import { grpcCodeName } from "../../../store/state/wire/grpc-code.ts";
import { behindAdvice, serverBehind, statusOfKvError } from "../../../store/state/wire/status.ts";
import type { Terminal } from "../../terminal.ts";
import { CtlError, exitCode } from "./exit.ts";

/** Whether nobody answered: the client gave up, not the server. */
export function isSilence(error: KvError): boolean {
  return error.cause !== undefined && ["kv.unavailable", "kv.timeout", "kv.stopped"].includes(error.code);
}

/** The message that etcdctl prints. */
export function refusalOf(error: KvError): string {
  if (isSilence(error)) return "context deadline exceeded";
  // By who waited: control-C in front of a lock.
  if (error.code === "kv.canceled") return "context canceled";
  const { code, message } = statusOfKvError(error);
  return message.startsWith("etcdserver: ")
    ? message
    : `rpc error: code = ${grpcCodeName(code)} desc = ${message}`;
}

/** Adds the cause or the remedy where the error's own text lacks it. */
export function sayWhy(error: KvError, terminal: Terminal): void {
  if (isSilence(error)) terminal.complain(`warning: ${causeOf(error)}`);
  else if (error.message === serverBehind) terminal.complain(`warning: ${behindAdvice}`);
}

export function explain(error: KvError, terminal: Terminal): number {
  sayWhy(error, terminal);
  terminal.complain(`Error: ${refusalOf(error)}`);
  return exitCode.failed;
}

/** A failed login, and a failed read or renewal of a lease, have an exit code of their own. */
export function asBadConnection(error: unknown, terminal: Terminal): unknown {
  if (!(error instanceof KvError)) return error;
  sayWhy(error, terminal);
  return new CtlError(exitCode.badConnection, refusalOf(error), { cause: error });
}

/** The innermost reason that is a sentence. */
function causeOf(error: Error): string {
  let at: unknown = error;
  while (at instanceof Error && at.cause instanceof Error && at.cause.message !== "") {
    // That the call was given up is no reason.
    if (at.cause instanceof KvError && at.cause.code === "kv.canceled") break;
    at = at.cause;
  }
  // Node speaks to who wrote the program.
  const text = messageOf(at)
    .replace(/; if the root CA is installed.*/, "; pass its CA with --cacert")
    .replace(/require a client certificate$/, "$&; pass --cert and --key");
  return text.startsWith("kv.") ? error.message : text;
}
