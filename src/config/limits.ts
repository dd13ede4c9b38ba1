/** The flags that limit requests and the database (etcd.md 8.2, 15.1). */
import { type RunFlags, read } from "./flags.ts";

export interface LimitsConfig {
  /** A proposal may be so large, encoded. The port takes `receiveSlackBytes` more, so that the answer is ours and not gRPC's. */
  readonly requestBytesMax: number;
  /** Compares, and operations of a branch, of a txn. */
  readonly txnOperationsMax: number;
  /** Writes are refused, and an alarm raised, when the database takes so much; infinity: never. */
  readonly quotaBytes: number;
}

/** Difference between what the port receives and what may be proposed (etcd.md section 1). */
export const receiveSlackBytes: number = 512 * 1024;

/** A request above this size gets room of its own among the uncommitted proposals. */
const largeRequestBytes: number = 32 * 2 ** 20;

/** Bytes of proposals that may wait to be committed: 64 MiB, and one large request besides. */
export function uncommittedBytesMax({ requestBytesMax }: LimitsConfig): number {
  return 64 * 2 ** 20 + (requestBytesMax > largeRequestBytes ? requestBytesMax : 0);
}

/** Throws ConfigError. */
export function parseLimits(flags: RunFlags): LimitsConfig {
  const quotaBytes = read(flags, "quota-backend-bytes");
  return {
    requestBytesMax: read(flags, "max-request-bytes"),
    txnOperationsMax: read(flags, "max-txn-ops"),
    quotaBytes: quotaBytes < 0 ? Number.POSITIVE_INFINITY : quotaBytes,
  };
}

/** What level (1,000 files at most), the log, the peers and the rest of the agent need besides the clients' connections. */
const ownFilesMax = 1200;

/** Connections of clients that leave the agent the files it needs; half of what there is, where that is little. */
export function connectionsMax(openFilesMax: number): number {
  return openFilesMax - Math.min(ownFilesMax, Math.ceil(openFilesMax / 2));
}
