import { test } from "tap";
import { MetricRegistry } from "../../../../src/host/metrics/metric-registry.ts";
import { tunnelMetrics } from "../../../../src/network/api/tunnel-metrics.ts";
import {
  newCounters,
  readCounters,
  tunnelCounter,
} from "../../../../src/network/core/udp-tunnel/counters.ts";

test("a tunnel's packets by what became of them", async (t) => {
  const counters = newCounters();
  for (const place of Object.values(tunnelCounter)) counters[place] = 100 + place;
  const registry = new MetricRegistry();
  const tunnels = new Map();
  tunnelMetrics(registry, () => tunnels);
  t.notMatch(registry.render(), "flannel0", "nothing without a tunnel");
  tunnels.set("flannel0", readCounters(counters));
  const samples = registry.render().match(/^argosy.*$/gm);
  t.same(samples, [
    'argosy_tunnel_bytes_total{device="flannel0",direction="sent"} 101',
    'argosy_tunnel_bytes_total{device="flannel0",direction="received"} 103',
    'argosy_tunnel_packets_total{device="flannel0",outcome="sent"} 100',
    'argosy_tunnel_packets_total{device="flannel0",outcome="received"} 102',
    'argosy_tunnel_packets_total{device="flannel0",outcome="unrouted"} 104',
    'argosy_tunnel_packets_total{device="flannel0",outcome="expired"} 105',
    'argosy_tunnel_packets_total{device="flannel0",outcome="malformed"} 106',
    'argosy_tunnel_packets_total{device="flannel0",outcome="failed"} 107',
    'argosy_tunnel_packets_total{device="flannel0",outcome="corrupt"} 108',
  ]);
});
