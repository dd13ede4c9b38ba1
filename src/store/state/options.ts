/** Limits of the store, with etcd's defaults where it has them (etcd.md 15.1). */
import type { CheckOptions } from "./check.ts";
import type { KeyspaceOptions } from "./mvcc/keyspace.ts";
import type { WatchOptions } from "./watch/hub.ts";

export interface StoreOptions extends CheckOptions, KeyspaceOptions, WatchOptions {
  /** Smaller TTLs are raised to it: a lease must outlive an election (etcd.md 6). */
  readonly leaseMinTtlSeconds: number;
}

/**
 * Recent past: 2 MiB spares watchers that are a little late a read from the database. Fragments: the largest
 * request plus 512 KiB, as in etcd.
 */
export const defaultStoreOptions: StoreOptions = {
  txnOperationsMax: 128,
  leaseMinTtlSeconds: 2,
  keysPerStep: 512,
  listCacheBytesMax: 8 * 1024 * 1024,
  recentBytesMax: 2 * 1024 * 1024,
  recentRevisionsMax: 4096,
  watchAnswersPendingMax: 4096,
  watchFragmentBytes: 1_572_864 + 512 * 1024,
  watchCatchUpRevisionsMax: 1000,
  watchWideChangesMin: 256,
  watchResponseMs: 0.02,
};
