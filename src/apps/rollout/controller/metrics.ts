/** The metrics of machines, units, services and health checks (docs/reference/metrics.md). */

import type { Clock } from "../../../base/ports.ts";
import { runSliced } from "../../../base/time-slice.ts";
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import type { Sample } from "../../../host/metrics/metric-text.ts";
import { optional, samples } from "../../../host/metrics/metric-text.ts";
import { takeUnitCensus, type UnitCensus } from "../../../units/core/census.ts";
import type { Cluster } from "./core/observe.ts";
import { type ServiceCensus, takeServiceCensus } from "./core/views/census.ts";

export interface WorkloadSources {
  /** Null unless this agent is the leader and the hosts have had time to report to it. */
  readonly cluster: () => Cluster | null;
  readonly checks: Readonly<Record<"passed" | "failed", number>>;
  readonly clock: Clock;
}

const sliceMs = 3;

export function workloadMetrics(registry: MetricRegistry, sources: WorkloadSources): void {
  const { checks, clock } = sources;
  let census: (UnitCensus & ServiceCensus) | undefined;
  registry.beforeScrape(async () => {
    census = undefined;
    const cluster = sources.cluster();
    if (!cluster) return;
    const units = await runSliced(
      takeUnitCensus(cluster.catalog.registry, cluster.table, cluster.now),
      sliceMs,
      clock,
    );
    census = { ...units, ...(await runSliced(takeServiceCensus(cluster), sliceMs, clock)) };
  });
  const byService = (field: "wanted" | "healthy"): Sample[] =>
    census?.named.map((summary) => ({ labels: { service: summary.name }, value: summary[field] })) ?? [];

  registry.gauge("argosy_machines", "Machines, by state.", () => samples("state", census?.machines));
  registry.gauge("argosy_units", "Units other than replicas, by state.", () =>
    samples("state", census?.units),
  );
  registry.gauge("argosy_services", "Services and jobs, by state.", () => samples("state", census?.services));
  registry.gauge("argosy_replicas", "Replicas of all services and jobs, by state.", () =>
    samples("state", census?.replicas),
  );
  registry.gauge(
    "argosy_service_replicas_wanted",
    "Replicas that a service should have (up to 100 services).",
    () => byService("wanted"),
  );
  registry.gauge(
    "argosy_service_replicas_healthy",
    "Healthy replicas of a service (up to 100 services).",
    () => byService("healthy"),
  );
  registry.gauge("argosy_rollouts", "Services and jobs, by the state of their latest rollout.", () =>
    samples("state", census?.rollouts),
  );
  registry.gauge("argosy_rollout_oldest_seconds", "Age of the oldest rollout in progress, or 0.", () =>
    optional(census ? census.oldestRolloutMs / 1000 : null),
  );
  registry.counter("argosy_health_checks_total", "Health checks of this host's replicas, by result.", () =>
    samples("result", checks),
  );
}
