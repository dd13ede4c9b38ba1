/** The metrics of machines, units, services, health checks, DNS, backups and routes (docs/reference/metrics.md). */
import type { MetricRegistry } from "../../api/ops/metric-registry.ts";
import type { Sample } from "../../api/ops/metric-text.ts";
import type { BackupStatus } from "../backup/core/views.ts";
import type { DnsOfAgent } from "../dns/shell/open.ts";
import type { RouteCounts } from "../ingress/core/state.ts";
import type { HostStatus } from "../ingress/core/views.ts";
import type { CheckCounts } from "../replicas/host/replica-host.ts";
import { type ServiceCensus, takeServiceCensus } from "./core/census.ts";
import type { Cluster } from "./core/observe.ts";
import type { Clock } from "../../base/ports.ts";
import { runSliced } from "../../base/time-slice.ts";
import { takeUnitCensus, type UnitCensus } from "../../units/core/census.ts";

export interface WorkloadSources {
  /** Null unless this agent is the leader and the hosts have had time to report to it. */
  readonly cluster: () => Cluster | null;
  readonly checks: Readonly<CheckCounts>;
  readonly dns: Pick<DnsOfAgent, "isUp" | "queries">;
  readonly clock: Clock;
}

const sliceMs = 3;
const volumesMax = 100;
const routesMax = 1000;

function samples(label: string, counts: Readonly<Record<string, number>> | undefined): Sample[] {
  return Object.entries(counts ?? {}).map(([key, value]) => ({ labels: { [label]: key }, value }));
}

/** One sample without labels, or none. */
function optional(value: number | null): Sample[] {
  return value === null ? [] : [{ labels: {}, value }];
}

export function workloadMetrics(registry: MetricRegistry, sources: WorkloadSources): void {
  const { checks, dns, clock } = sources;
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
  registry.gauge("argosy_dns_up", "Whether this host's DNS server is working.", () =>
    optional(dns.isUp === null ? null : Number(dns.isUp)),
  );
  registry.counter("argosy_dns_queries_total", "Queries to this host's DNS server, by outcome.", () =>
    samples("outcome", dns.queries),
  );
}

/** `status` is null unless backups are set up and this agent is the leader. */
export function backupMetrics(registry: MetricRegistry, status: () => Promise<BackupStatus | null>): void {
  let current: BackupStatus | null = null;
  registry.beforeScrape(async () => {
    current = await status();
  });
  const byVolume = (measure: (subject: BackupStatus["subjects"][number]) => number | null): Sample[] =>
    (current?.subjects ?? [])
      .flatMap((subject) =>
        optional(measure(subject)).map(({ value }) => ({ labels: { volume: subject.id }, value })),
      )
      .slice(-volumesMax);
  registry.gauge(
    "argosy_backup_problems",
    "Failed, overdue or missing backups, and problems of their repository.",
    () => optional(current?.problems.length ?? null),
  );
  registry.gauge(
    "argosy_backup_last_success_timestamp_seconds",
    "Time of the last backup of a volume or of the store (up to 100).",
    () => byVolume(({ lastBackupAt }) => lastBackupAt && lastBackupAt / 1000),
  );
  registry.gauge(
    "argosy_backup_pause_seconds",
    "How long a volume's last backup paused its replicas (up to 100).",
    () => byVolume(({ pauseMs }) => pauseMs && pauseMs / 1000),
  );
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
