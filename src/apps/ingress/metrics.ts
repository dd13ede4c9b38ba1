/** The metrics of routes (docs/reference/metrics.md). */

import type { MetricRegistry } from "../../api/ops/metric-registry.ts";
import { optional, type Sample } from "../../api/ops/metric-text.ts";
import type { RouteCounts } from "./core/state.ts";
import type { HostStatus } from "./core/views.ts";

const routesMax = 1000;

/** `status` is undefined until the cluster has a route. */
export function routeMetrics(registry: MetricRegistry, status: () => Promise<HostStatus | undefined>): void {
  let current: HostStatus | undefined;
  registry.beforeScrape(async () => {
    current = await status();
  });
  const byRoute = (measure: (counts: RouteCounts) => number, labels = {}): Sample[] =>
    (current?.counts ?? [])
      .slice(0, routesMax)
      .map(([route, counts]) => ({ labels: { route, ...labels }, value: measure(counts) }));
  registry.gauge("argosy_proxy_up", "Whether this host's proxy serves the current routes.", () =>
    optional(current?.problem ? 0 : current?.program ? 1 : null),
  );
  registry.counter(
    "argosy_route_requests_total",
    "Requests to a route on this host (up to 1000 routes).",
    () => byRoute(({ requests }) => requests),
  );
  registry.counter("argosy_route_errors_total", "Error responses of a route on this host, by class.", () => [
    ...byRoute(({ clientErrors }) => clientErrors, { class: "4xx" }),
    ...byRoute(({ serverErrors }) => serverErrors, { class: "5xx" }),
  ]);
  registry.gauge(
    "argosy_route_latency_seconds",
    "Mean time until the headers of a route's recent responses.",
    () => byRoute(({ latencyMs }) => latencyMs / 1000),
  );
}
