/**
 * What may be sent again (etcd.md section 11, "clientv3 retries"): reads after any failure to be served; writes only when the
 * server certainly did not see them. So an error of a write means "at most once".
 */

import { GrpcCode } from "../state/wire/grpc-code.ts";
import type { TxnRequest } from "../state/wire/messages.ts";
import type { Init } from "../state/wire/protobuf.ts";
import { serverBehind, serverCatchingUp, statusTable } from "../state/wire/status.ts";
import type { CallEnd } from "./grpc-call.ts";

/** `long`: treated as a write, and the server may take any time for it. */
export type CallKind = "read" | "write" | "long";

/** True if a server that is behind, or a learner, has rejected the request without running it. */
export function isForAnotherServer({ status }: CallEnd): boolean {
  return [serverBehind, serverCatchingUp, statusTable["kv.learner-unsupported"].text].includes(
    status.message,
  );
}

/** Whether the call that ended so may be sent again. */
export function mayResend(kind: CallKind, end: CallEnd): boolean {
  if (end.fate === "unseen") return true;
  if (kind !== "long" && isForAnotherServer(end)) return true;
  if (kind !== "read") return false;
  return end.fate === "lost" || end.status.code === GrpcCode.UNAVAILABLE;
}

/** A txn whose branches only read is a read. */
export function txnKind(request: Init<TxnRequest>): CallKind {
  const operations = [...(request.success ?? []), ...(request.failure ?? [])];
  const writes = operations.some(
    (each) =>
      each.request_put !== undefined ||
      each.request_delete_range !== undefined ||
      (each.request_txn !== undefined && txnKind(each.request_txn) === "write"),
  );
  return writes ? "write" : "read";
}
