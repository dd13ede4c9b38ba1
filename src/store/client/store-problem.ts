/** Why a worker cannot use its store, for the log and for `agent status`. */
import { errnoOf, messageOf } from "../../base/errors.ts";
import { KvError } from "../state/kv.ts";

const lockedOut =
  "authentication is enabled, but this worker has no user; start it with --servers-cert-file and --servers-key-file (the certificate's common " +
  'name is its user), and the servers with https and --client-cert-auth; see docs/guide/compat/security.md, "Give workers access"';
const wrongPort =
  "that port does not serve gRPC; --servers and --etcd-endpoints take client URLs (usually port 2379), not peer URLs (2380)";

const rightsCodes: ReadonlySet<string> = new Set([
  "auth.user-empty",
  "auth.permission-denied",
  "auth.failed",
]);

/** True if the store answered, and rejected this agent's user. Waiting does not cure that. */
export function lacksRights(error: unknown): error is KvError {
  return error instanceof KvError && rightsCodes.has(error.code);
}

/**
 * The message of an error from one of the worker's own calls, followed by the remedy if its flags or rights are the cause. `prefix` is
 * that of the keys which the call used.
 */
export function storeProblem(error: unknown, prefix?: string): string {
  const message = messageOf(error);
  const code = error instanceof KvError ? error.code : null;
  if (code === "auth.user-empty") return `${message}: ${lockedOut}`;
  if (code === "auth.permission-denied" && prefix !== undefined) {
    const grant = `etcdctl role grant-permission ROLE --prefix=true readwrite ${prefix}`;
    return `${message}: this agent's user must exist and have read and write access to ${prefix}; grant it with: ${grant}`;
  }
  return isNotHttp2(error) ? `${message}: ${wrongPort}` : message;
}

/** `storeProblem` as a whole sentence, for a failure that has not been introduced. */
export function storeFailure(error: unknown, prefix: string): string {
  const what = lacksRights(error) ? "the store denied access to this agent" : "the store is unavailable";
  const isFull = error instanceof KvError && error.code === "kv.no-space";
  return `${what}: ${isFull ? "it is out of space" : storeProblem(error, prefix)}`;
}

function isNotHttp2(error: unknown): boolean {
  return error instanceof Error && (errnoOf(error) === "ERR_HTTP2_ERROR" || isNotHttp2(error.cause));
}
