/** The metrics of routes (docs/reference/metrics.md). */

import { exponentialBounds } from "../../../host/metrics/histogram.ts";
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import { optional, type Sample } from "../../../host/metrics/metric-text.ts";
import type { GateOutcome } from "./core/gate.ts";
import type { RouteCounts } from "./core/state.ts";
import type { HostStatus } from "./core/views.ts";

const routesMax = 1000;

type ObserveWait = (project: string, outcome: GateOutcome, waitedMs: number) => void;

export function gateMetrics(registry: MetricRegistry): ObserveWait {
  const waits = registry.histograms(
    "argosy_gate_wait_seconds",
    "Time that a response on this host waited for its project's standby.",
    ["project"],
    exponentialBounds(0.004, 2, 14),
  );
  const rejections = new Map<string, Sample>();
  registry.counter(
    "argosy_gate_rejections_total",
    "Responses on this host that were replaced by status 504, because the standby may lack their writes.",
    () => [...rejections.values()],
  );
  return (project, outcome, waitedMs) => {
    waits.with(project).observe(waitedMs / 1000);
    if (outcome === "confirmed") return;
    const key = `${project} ${outcome}`;
    const value = (rejections.get(key)?.value ?? 0) + 1;
    rejections.set(key, { labels: { project, reason: outcome }, value });
  };
}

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
