/** etcd's metrics of round trips and snapshot transfers between members (etcd.md section 16, rows 37 to 39). */

import { exponentialBounds, type HistogramFamily } from "../../../host/metrics/histogram.ts";
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";

/** Counts of snapshots between members, by the other's id in hexadecimal. */
export interface SnapshotObserver {
  sent(to: string, ok: boolean, seconds: number): void;
  received(from: string, ok: boolean, seconds: number): void;
}

/** Round trips to members, observed in seconds; the label is `To`. */
export function roundTripMetric(registry: MetricRegistry): HistogramFamily {
  return registry.histograms(
    "etcd_network_peer_round_trip_time_seconds",
    "Round-trip time to a member.",
    ["To"],
    exponentialBounds(0.0001, 2, 16),
  );
}

export function snapshotMetrics(registry: MetricRegistry): SnapshotObserver {
  const direction = (verb: "send" | "receive", label: "To" | "From") => {
    const done = verb === "send" ? "sent to" : "received from";
    const counts = new Map<string, { success: number; failures: number }>();
    const durations = registry.histograms(
      `etcd_network_snapshot_${verb}_total_duration_seconds`,
      `Transfer time of snapshots ${done} a member.`,
      [label],
      exponentialBounds(0.1, 2, 10),
    );
    for (const how of ["success", "failures"] as const) {
      registry.counter(
        `etcd_network_snapshot_${verb}_${how}`,
        how === "success" ? `Snapshots ${done} a member.` : `Snapshots that could not be ${done} a member.`,
        () => [...counts].map(([peer, count]) => ({ labels: { [label]: peer }, value: count[how] })),
      );
    }
    return (peer: string, ok: boolean, seconds: number): void => {
      const count = counts.get(peer) ?? { success: 0, failures: 0 };
      counts.set(peer, count);
      count[ok ? "success" : "failures"]++;
      if (ok) durations.with(peer).observe(seconds);
    };
  };
  return { sent: direction("send", "To"), received: direction("receive", "From") };
}
