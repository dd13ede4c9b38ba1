/** The metrics that are read from a server at each scrape (etcd.md section 16). Each read must be cheap. */

import { hex } from "../base/ids.ts";
import type { Labels } from "../host/metrics/histogram.ts";
import type { MetricRegistry } from "../host/metrics/metric-registry.ts";
import type { PeerTrafficNow } from "../store/peer/traffic.ts";
import type { ServerMeters } from "../store/server/maintenance/server-meters.ts";
import type { Server } from "../store/server/server-types.ts";

type Register = (name: string, help: string, read: () => number | boolean) => void;

/** Registers metrics without labels whose names begin with `prefix`. */
function withPrefix(registry: MetricRegistry, prefix: string): { gauge: Register; counter: Register } {
  return {
    gauge: (name, help, read) => registry.gauge(prefix + name, help, () => Number(read())),
    counter: (name, help, read) => registry.counter(prefix + name, help, () => Number(read())),
  };
}

/** The Raft member (rows 1 to 22), and its disk. */
export function serverMetrics(registry: MetricRegistry, server: Server, { apply }: ServerMeters): void {
  const { shell, pending, kv, store, identity } = server;
  const { gauge, counter } = withPrefix(registry, "etcd_server_");
  gauge("has_leader", "Whether the cluster has a leader known to this member.", () => shell.leader !== null);
  gauge("is_leader", "Whether this member is the leader.", () => shell.role === "leader");
  gauge(
    "is_learner",
    "Whether this member is a learner.",
    () => store.members.get(identity.memberId)?.isLearner === true,
  );
  counter("leader_changes_seen_total", "Leader changes seen by this member.", () => shell.leaderChanges);
  gauge("proposals_committed_total", "Index of the last committed entry.", () => shell.commit);
  gauge("proposals_applied_total", "Index of the last applied entry.", () => shell.applied);
  gauge("proposals_pending", "Proposals waiting to be applied.", () => pending.size);
  counter("proposals_failed_total", "Proposals that failed.", () => pending.failed);
  counter(
    "heartbeat_send_failures_total",
    "Leader heartbeats sent more than one interval late.",
    () => shell.heartbeatsLate,
  );
  counter("slow_apply_total", "Batches of entries that took over 100 ms to apply.", () => apply.slowBatches);
  counter("slow_read_indexes_total", "Read index requests that had to be retried.", () => shell.readsSlow);
  counter("read_indexes_failed_total", "Linearizable reads that timed out.", () => kv.readsTimedOut);
  gauge("quota_backend_bytes", "Quota of the store in bytes.", () =>
    Number.isFinite(server.quotaBytes) ? server.quotaBytes : 0,
  );
  gauge("snapshot_apply_in_progress_total", "1 while a received snapshot is being installed.", () =>
    server.isInstalling(),
  );
  registry.gauge("etcd_disk_wal_write_bytes_total", "Bytes of entries written to the log.", () =>
    server.walBytes(),
  );
  registry.gauge(
    "argosy_disk_free_bytes",
    "Bytes free on the file system of the data directory.",
    () => server.disk?.freeBytes ?? 0,
  );
  registry.gauge("argosy_disk_low", "1 while the disk is almost full.", () =>
    Number(server.disk?.isLow ?? false),
  );
  const labelled = (name: string, label: string, what: string, value: string): void => {
    registry.gauge(name, `Always 1. The label holds ${what}.`, () => [
      { labels: { [label]: value }, value: 1 },
    ]);
  };
  labelled("etcd_server_version", "server_version", "the server version", server.etcdVersion);
  labelled("etcd_server_id", "server_id", "the member ID", hex(identity.memberId));
  labelled("etcd_server_go_version", "server_go_version", "the runtime version", process.version);
  registry.gauge("etcd_cluster_version", "Always 1. The label holds the cluster version.", () =>
    shell.leaderChanges > 0
      ? [{ labels: { cluster_version: server.etcdVersion.replace(/\.\d+$/, "") }, value: 1 }]
      : [],
  );
}

/** The key-value store, its watches and leases (rows 29 to 36). */
export function storeMetrics(registry: MetricRegistry, { kv, store }: Server, meters: ServerMeters): void {
  const { apply } = meters;
  const { gauge, counter } = withPrefix(registry, "etcd_");
  gauge("mvcc_db_total_size_in_bytes", "Database size in bytes.", () => store.bytesTotal);
  gauge("mvcc_db_total_size_in_use_in_bytes", "Database bytes in use.", () => store.bytesInUse);
  gauge("mvcc_db_open_read_transactions", "Long-running reads in progress.", () => store.keyspace.pins.size);
  counter("mvcc_range_total", "Ranges served by this member.", () => kv.counts.ranges + apply.ranges);
  counter("mvcc_put_total", "Puts applied by this member.", () => apply.puts);
  counter("mvcc_delete_total", "Deletes applied by this member.", () => apply.deletes);
  counter("mvcc_txn_total", "Transactions served by this member.", () => kv.counts.readTxns + apply.txns);
  gauge(
    "debugging_mvcc_total_put_size_in_bytes",
    "Bytes of keys and values put since startup.",
    () => apply.putBytes,
  );
  gauge("debugging_mvcc_keys_total", "Number of keys.", () => store.keyspace.liveKeys);
  gauge("debugging_mvcc_current_revision", "The current revision.", () => store.revision);
  gauge("debugging_mvcc_compact_revision", "The compacted revision.", () => store.compactRevision);
  counter(
    "debugging_mvcc_db_compaction_keys_total",
    "Key revisions removed by compaction.",
    () => meters.compaction.rows,
  );
  gauge("debugging_mvcc_watch_stream_total", "Open watch streams.", () => store.watchStreamCount);
  gauge("debugging_mvcc_watcher_total", "Open watchers.", () => store.watcherCount);
  gauge(
    "debugging_mvcc_slow_watcher_total",
    "Watchers behind the current revision.",
    () => store.laggingWatcherCount,
  );
  counter("debugging_mvcc_events_total", "Events sent to watchers.", () => kv.counts.events);
  // A watcher that is slow has its events read again later: none ever wait in memory.
  gauge("debugging_mvcc_pending_events_total", "Events queued in memory for watchers.", () => 0);
  counter("debugging_lease_granted_total", "Leases granted.", () => apply.leasesGranted);
  counter("debugging_lease_revoked_total", "Leases revoked or expired.", () => apply.leasesRevoked);
  counter(
    "debugging_lease_renewed_total",
    "Lease renewals handled by this leader.",
    () => kv.leaderAnswers.renewals,
  );
  counter("debugging_server_lease_expired_total", "Leases that expired.", () => apply.leasesExpired);
  gauge("debugging_auth_revision", "Revision of the auth store.", () => store.auth.table.revision);
}

/** The traffic with each other member (rows 37 to 39). */
export function peerMetrics(registry: MetricRegistry, { identity, transport }: Server): void {
  const to = (peer: string): Labels => ({ To: peer });
  const from = (peer: string): Labels => ({ From: peer });
  const between = (peer: string): Labels => ({ Local: hex(identity.memberId), Remote: peer });
  const byPeer = (labels: (peer: string) => Labels, field: keyof Omit<PeerTrafficNow, "peer">) => () =>
    transport.traffic().map((each) => ({ labels: labels(hex(each.peer)), value: Number(each[field]) }));
  const name = "etcd_network_";
  registry.counter(`${name}peer_sent_bytes_total`, "Bytes sent to a member.", byPeer(to, "sentBytes"));
  registry.counter(
    `${name}peer_received_bytes_total`,
    "Bytes received from a member.",
    byPeer(from, "receivedBytes"),
  );
  registry.counter(
    `${name}peer_sent_failures_total`,
    "Messages that could not be sent to a member.",
    byPeer(to, "sendFailures"),
  );
  registry.counter(
    `${name}peer_received_failures_total`,
    "Peer connections closed by a protocol error or timeout.",
    byPeer(from, "receiveFailures"),
  );
  registry.gauge(`${name}active_peers`, "Whether a member is connected.", byPeer(between, "connected"));
  registry.counter(
    `${name}disconnected_peers_total`,
    "Connections to a member that were lost.",
    byPeer(between, "disconnects"),
  );
}
