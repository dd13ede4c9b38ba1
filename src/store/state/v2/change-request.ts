/** A change of the v2 tree as it stands in the log. */

import { KvError } from "../errors.ts";
import { bool, bytes, type Infer, int64, message, optional, string, uint32 } from "../wire/protobuf.ts";
import type { V2Error } from "./errors.ts";
import type { V2Change, V2Event } from "./v2-client.ts";

/** Their numbers in the log, for ever; 0 is none. */
const operations: readonly (V2Change["operation"] | null)[] = [
  null,
  "set",
  "create",
  "create-in-order",
  "update",
  "compare-and-swap",
  "delete",
  "compare-and-delete",
];

export const V2ChangeRequest = message({
  operation: uint32(1),
  path: string(2),
  value: bytes(3),
  is_directory: bool(4),
  recursive: bool(5),
  ttl_seconds: optional(int64(6)),
  refresh: bool(7),
  previous_value: optional(bytes(8)),
  previous_index: int64(9),
});
export type V2ChangeRequest = Infer<typeof V2ChangeRequest>;

export function requestOf(change: V2Change): V2ChangeRequest {
  return {
    operation: operations.indexOf(change.operation),
    path: change.path,
    value: change.value,
    is_directory: change.isDirectory,
    recursive: change.recursive,
    ttl_seconds: change.ttlSeconds ?? undefined,
    refresh: change.refresh,
    previous_value: change.previousValue ?? undefined,
    previous_index: change.previousIndex,
  };
}

/** Throws KvError for an operation that this version does not know. */
export function changeOf(request: V2ChangeRequest): V2Change {
  const operation = operations[request.operation];
  if (!operation) throw new KvError("kv.unimplemented");
  return {
    operation,
    path: request.path,
    value: request.value,
    isDirectory: request.is_directory,
    recursive: request.recursive,
    ttlSeconds: request.ttl_seconds ?? null,
    refresh: request.refresh,
    previousValue: request.previous_value ?? null,
    previousIndex: request.previous_index,
  };
}

/** Whether it may take a whole subtree with it: it is applied in steps then (wide.ts). */
export function isWideChange({ operation, recursive }: V2ChangeRequest): boolean {
  return recursive && operations[operation] === "delete";
}

/** What a change came to. Either way its entry counts as applied. */
export type V2Outcome =
  | { readonly event: V2Event; readonly index: number; readonly refusal: null }
  | { readonly event: null; readonly index: number; readonly refusal: V2Error };
