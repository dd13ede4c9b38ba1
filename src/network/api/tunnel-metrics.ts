/** What the tunnels of the network's udp backend carry. There are none with another backend, whose packets only the kernel sees. */

import type { MetricRegistry } from "../../host/metrics/metric-registry.ts";
import { type Sample, samples } from "../../host/metrics/metric-text.ts";
import { type TunnelStatistics, tunnelCounter } from "../core/udp-tunnel/counters.ts";

type Counter = keyof TunnelStatistics;

/** The outcomes of a packet; the last ones are reasons to drop it. */
const outcomes = (Object.keys(tunnelCounter) as Counter[]).filter((name) => !name.endsWith("Bytes"));

/** `tunnels` gives the figures by device. */
export function tunnelMetrics(
  registry: MetricRegistry,
  tunnels: () => ReadonlyMap<string, TunnelStatistics>,
): void {
  const each = (sample: (figures: TunnelStatistics) => Sample[]): (() => Sample[]) => {
    return () =>
      [...tunnels()].flatMap(([device, figures]) =>
        sample(figures).map(({ labels, value }) => ({ labels: { device, ...labels }, value })),
      );
  };
  registry.counter(
    "argosy_tunnel_packets_total",
    "Packets sent, received or dropped by the udp backend.",
    each((figures) => outcomes.map((outcome) => ({ labels: { outcome }, value: figures[outcome] }))),
  );
  registry.counter(
    "argosy_tunnel_bytes_total",
    "Bytes sent or received by the udp backend.",
    each((figures) => samples("direction", { sent: figures.sentBytes, received: figures.receivedBytes })),
  );
}
