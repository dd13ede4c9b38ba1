/** The flags that limit requests and the database (etcd.md 8.2, 15.1). */

import type { LimitsConfig } from "../../store/server/options.ts";
import { type RunFlags, read } from "./flags.ts";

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
