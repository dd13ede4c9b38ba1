/** What this agent counts: the process from the start, the raft member once there is one (docs/reference/metrics.md). */

import type { Clock } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import type { Histogram } from "../host/metrics/histogram.ts";
import { MetricRegistry } from "../host/metrics/metric-registry.ts";
import { networkMetrics, type OverlayFacts } from "../network/api/network-metrics.ts";
import { tunnelMetrics } from "../network/api/tunnel-metrics.ts";
import type { OpenNetwork } from "../network/shell/open.ts";
import { type HealthObserver, healthMetrics } from "../store/api/ops/health-metrics.ts";
import { processMetrics } from "../store/api/ops/process-metrics.ts";
import { type ServerMeters, serverMeters } from "../store/server/maintenance/server-meters.ts";
import type { Server } from "../store/server/server-types.ts";
import { peerMetrics, serverMetrics, storeMetrics } from "./server-metrics.ts";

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
    serverMetrics(registry, server, meters);
    storeMetrics(registry, server, meters);
    peerMetrics(registry, server);
    registry.counter(
      "etcd_network_client_grpc_sent_bytes_total",
      "Bytes sent to gRPC clients.",
      () => this.clients?.traffic().bytesWritten ?? 0,
    );
    registry.counter(
      "etcd_network_client_grpc_received_bytes_total",
      "Bytes received from gRPC clients.",
      () => this.clients?.traffic().bytesRead ?? 0,
    );
  }
}
