/** What this agent counts: the process from the start, the raft member once there is one (docs/reference/metrics.md). */
import { type HealthObserver, healthMetrics } from "../api/ops/health-metrics.ts";
import type { Histogram } from "../api/ops/histogram.ts";
import { MetricRegistry } from "../api/ops/metric-registry.ts";
import { peerMetrics } from "../api/ops/peer-metrics.ts";
import { processMetrics } from "../api/ops/process-metrics.ts";
import { serverMetrics } from "../api/ops/server-metrics.ts";
import { storeMetrics } from "../api/ops/store-metrics.ts";
import { hex } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import { networkMetrics, type OverlayFacts } from "../network/api/network-metrics.ts";
import { tunnelMetrics } from "../network/api/tunnel-metrics.ts";
import type { OpenNetwork } from "../network/shell/open.ts";
import { type ServerMeters, serverMeters } from "../server/maintenance/server-meters.ts";
import type { Server } from "../server/server-types.ts";

/** Bytes that went over the gRPC connections of clients. */
export interface ClientTraffic {
  traffic(): { readonly bytesRead: number; readonly bytesWritten: number };
}

export class MetricsOfAgent {
  readonly registry: MetricRegistry = new MetricRegistry();
  /** Where the health endpoints report. */
  readonly health: HealthObserver = healthMetrics(this.registry);
  /** The gRPC server, once it is open. */
  clients: ClientTraffic | null = null;
  /** The overlay, once it is open. */
  network: Pick<OpenNetwork, "tunnels"> | null = null;
  /** Who answers in it. */
  overlay: OverlayFacts | null = null;
  /** Where pings through the overlay are observed. */
  readonly overlayRoundTrips: Histogram = networkMetrics(this.registry, () => this.overlay);
  #meters: ServerMeters | null = null;

  constructor(modules: { readonly scope: Scope; readonly clock: Clock }) {
    modules.scope.defer(processMetrics(this.registry, modules.clock));
    tunnelMetrics(this.registry, () => this.network?.tunnels() ?? new Map());
  }

  /** Where a server reports what it measures; registered when first asked for. */
  serverMeters(): ServerMeters {
    this.#meters ??= serverMeters(this.registry);
    return this.#meters;
  }

  observe(server: Server): void {
    const meters = this.serverMeters();
    const { registry } = this;
    const { apply } = meters;
    const { shell, pending, kv, store, identity, transport } = server;
    const memberId = hex(identity.memberId);
    serverMetrics(registry, {
      memberId,
      etcdVersion: server.etcdVersion,
      hasLeader: () => shell.leader !== null,
      isLeader: () => shell.role === "leader",
      isLearner: () => store.members.get(identity.memberId)?.isLearner === true,
      leaderChanges: () => shell.leaderChanges,
      clusterDecided: () => shell.leaderChanges > 0,
      proposalsCommitted: () => shell.commit,
      proposalsApplied: () => shell.applied,
      proposalsPending: () => pending.size,
      proposalsFailed: () => pending.failed,
      heartbeatsLate: () => shell.heartbeatsLate,
      slowApplies: () => apply.slowBatches,
      slowReads: () => shell.readsSlow,
      failedReads: () => kv.readsTimedOut,
      quotaBytes: () => (Number.isFinite(server.quotaBytes) ? server.quotaBytes : 0),
      snapshotsBeingApplied: () => Number(server.isInstalling()),
    });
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
    storeMetrics(registry, {
      databaseBytes: () => store.bytesTotal,
      databaseBytesInUse: () => store.bytesInUse,
      openReads: () => store.keyspace.pins.size,
      ranges: () => kv.counts.ranges + apply.ranges,
      puts: () => apply.puts,
      deletes: () => apply.deletes,
      txns: () => kv.counts.readTxns + apply.txns,
      putBytes: () => apply.putBytes,
      keys: () => store.keyspace.liveKeys,
      revision: () => store.revision,
      compactRevision: () => store.compactRevision,
      compactedRows: () => meters.compaction.rows,
      watchStreams: () => store.watchStreamCount,
      watchers: () => store.watcherCount,
      slowWatchers: () => store.laggingWatcherCount,
      eventsSent: () => kv.counts.events,
      leasesGranted: () => apply.leasesGranted,
      leasesRevoked: () => apply.leasesRevoked,
      leasesRenewed: () => kv.leaderAnswers.renewals,
      leasesExpired: () => apply.leasesExpired,
      authRevision: () => store.auth.table.revision,
    });
    peerMetrics(registry, {
      memberId,
      peers: () => transport.traffic().map((traffic) => ({ ...traffic, peer: hex(traffic.peer) })),
      clientBytesSent: () => this.clients?.traffic().bytesWritten ?? 0,
      clientBytesReceived: () => this.clients?.traffic().bytesRead ?? 0,
    });
  }
}
