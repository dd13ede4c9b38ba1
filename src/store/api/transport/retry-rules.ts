/**
 * The statuses after which etcd's clients send a request again. A write that may have been proposed must not end with one of them, and a
 * request that another server could serve should.
 *
 *   Go client (client/v3, retry_interceptor.go)   Canceled and DeadlineExceeded until its own deadline; a learner's rejection;
 *                                                 Unavailable for reads, lease grants and revocations
 *   jetcd (Errors.java)                           Unavailable for reads, and before 0.8.5 also for writes
 *   the gRPC library under both                   a stream that was refused, or is above the last stream ID of a GOAWAY
 */
import type { KvError } from "../../state/errors.ts";
import { GrpcCode } from "../../state/wire/grpc-code.ts";
import { type GrpcStatus, serverBehind, statusOfKvError, statusTable } from "../../state/wire/status.ts";
import type { GrpcMethod, Metadata } from "./grpc-method.ts";

/** Only etcd's Go client sends it. */
const versionHeader = "client-api-version";

const snapshotPath = "/etcdserverpb.Maintenance/Snapshot";

const repeatedCodes: readonly number[] = [
  GrpcCode.CANCELED,
  GrpcCode.DEADLINE_EXCEEDED,
  GrpcCode.UNAVAILABLE,
];

export interface CallFacts {
  readonly kind: GrpcMethod["kind"];
  readonly path: string;
  readonly metadata: Metadata;
  readonly mayHaveWritten: boolean;
}

/** The status that ends a call for `error`. The text never changes, because clients recognize errors by it. */
export function statusForClient(
  error: KvError,
  { kind, path, metadata, mayHaveWritten }: CallFacts,
): GrpcStatus {
  const status = statusOfKvError(error);
  const { message } = status;
  if (mayHaveWritten && error.mayStillApply)
    return repeatedCodes.includes(status.code) ? { code: GrpcCode.UNKNOWN, message } : status;
  const version = metadata.get(versionHeader);
  // The Go client opens a watch or keepalive stream again only after Unavailable.
  if (version === undefined || kind === "bidi_stream") return status;
  if (error.code === "kv.learner-unsupported" && isFrom36(version))
    return { code: GrpcCode.FAILED_PRECONDITION, message };
  if (message !== serverBehind) return status;
  // A snapshot is requested from a single endpoint, where the Go client would repeat the request for ever.
  if (path === snapshotPath) return { code: GrpcCode.FAILED_PRECONDITION, message };
  return kind === "unary" ? { code: GrpcCode.CANCELED, message } : status;
}

/** The client's deadline may still be ahead when the server's has passed, because their clocks run at different rates. */
export function deadlineStatus(mayHaveWritten: boolean): GrpcStatus {
  if (mayHaveWritten) return { code: GrpcCode.UNKNOWN, message: statusTable["kv.timeout"].text! };
  return { code: GrpcCode.DEADLINE_EXCEEDED, message: "context deadline exceeded" };
}

/** Ends a write before the server closes its connection, which the client would report as Unavailable. */
export const connectionClosing: GrpcStatus = {
  code: GrpcCode.UNKNOWN,
  message: statusTable["kv.timeout-connection-lost"].text!,
};

/** True for clients such as jetcd, which stay with a server for as long as their gRPC library can connect to it. */
export function movesOnlyIfDisconnected(metadata: Metadata): boolean {
  return metadata.get(versionHeader) === undefined && /\bgrpc-/.test(metadata.get("user-agent") ?? "");
}

/** etcd 3.6 changed the code of a learner's rejection from Unavailable, and each client recognizes only its own release's. */
function isFrom36(version: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return major > 3 || (major === 3 && minor >= 6);
}
