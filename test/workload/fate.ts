/**
 * Whether an operation that failed may have happened. The list names the codes of which the product's source shows that
 * they are given before anything was proposed, or by the state machine in place of the deed; every other code means "unknown":
 *
 * - refused by a check before the proposal: the malformed requests, too large, full (store/server/kv/writes.ts, store/server/kv/quota.ts,
 *   pending.ts when full, store/api/v3/gate.ts without a leader), the identity of the caller;
 * - refused by raft without an append: `kv.too-many-requests` from dropped.ts ("uncommitted-full");
 * - refused when applied, in log order: compaction, leases, the alarms (`kv.no-space`, `kv.corrupt`).
 *
 * Unknown are the timeouts, `kv.unavailable` (the connection may have been lost after the request was read), `kv.canceled` (we
 * gave up; the proposal goes on), `kv.stopped` (pending.ts closes with it what was proposed), `kv.leader-changed`, `kv.unknown`. So is
 * `kv.no-leader` from a remote client: a member between us and the store may say it late.
 */
import { KvError, type KvErrorCode } from "../../src/store/state/kv.ts";

const refusals: ReadonlySet<KvErrorCode> = new Set<KvErrorCode>([
  "kv.empty-key",
  "kv.key-not-found",
  "kv.value-provided",
  "kv.lease-provided",
  "kv.too-many-operations",
  "kv.duplicate-key",
  "kv.invalid-sort",
  "kv.request-too-large",
  "kv.compacted",
  "kv.future-revision",
  "kv.no-space",
  "kv.lease-not-found",
  "kv.lease-exists",
  "kv.lease-ttl-too-large",
  "kv.too-many-requests",
  "kv.corrupt",
  "kv.learner-unsupported",
  "kv.not-capable",
  "kv.unimplemented",
  "auth.permission-denied",
  "auth.user-empty",
  "auth.invalid-token",
  "auth.old-revision",
]);

/** How a call that rejected with `error` ended. Throws what is no KvError: a bug, not a fault. */
export function fateOf(error: unknown): { result: "refused" | "unknown"; code: string } {
  if (!(error instanceof KvError)) throw error;
  return { result: refusals.has(error.code) ? "refused" : "unknown", code: error.code };
}
