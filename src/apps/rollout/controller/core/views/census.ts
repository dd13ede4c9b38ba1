/** Counts services, replicas and rollouts by state, for the leader's metrics. */
import type { Steps } from "../../../../../base/steps.ts";
import { type Cluster, replicasOf } from "../observe.ts";
import { isInProgress } from "../records.ts";
import { summaryOf } from "./describe.ts";
import type { ReplicaView, RolloutPhase, ServiceSummary } from "./views.ts";

/** Services that get series of their own. */
export const namedServicesMax = 100;

export interface ServiceCensus {
  readonly services: Record<string, number>;
  readonly replicas: Record<ReplicaView["health"], number>;
  readonly rollouts: Record<RolloutPhase, number>;
  /** Age of the oldest rollout in progress; 0 without one. */
  readonly oldestRolloutMs: number;
  /** Without jobs. Those that lack healthy replicas come first. */
  readonly named: readonly ServiceSummary[];
}

function zeros<Key extends string>(...keys: Key[]): Record<Key, number> {
  return Object.fromEntries(keys.map((key) => [key, 0])) as Record<Key, number>;
}

export function* takeServiceCensus(cluster: Cluster): Steps<ServiceCensus> {
  const services: Record<string, number> = {
    ...zeros(
      "healthy",
      "degraded",
      "down",
      "stopped",
      "waiting",
      "deploying",
      "rolling-back",
      "paused",
      "failed",
    ),
    ...zeros(
      "removing",
      "scheduled",
      "running",
      "succeeded",
      "last-run-failed",
      "last-run-lost",
      "last-run-cancelled",
    ),
  };
  const replicas = zeros(
    "pending",
    "starting",
    "healthy",
    "stable",
    "unhealthy",
    "draining",
    "succeeded",
    "failed",
    "unknown",
  );
  const rollouts = zeros("waiting", "rolling", "ready", "deployed", "rolling-back", "rolled-back", "paused");
  const summaries: ServiceSummary[] = [];
  let oldestRolloutMs = 0;
  for (const state of cluster.catalog.states()) {
    const own = replicasOf(state.name, cluster);
    const summary = summaryOf(state, cluster, own);
    const { phase, startedAt } = summary.rollout;
    const status = summary.status.replaceAll(" ", "-");
    services[status] = (services[status] ?? 0) + 1;
    // A host may report a state that this release does not know.
    for (const { health } of own) replicas[Object.hasOwn(replicas, health) ? health : "unknown"]++;
    rollouts[phase]++;
    if (isInProgress(phase)) oldestRolloutMs = Math.max(oldestRolloutMs, cluster.wallMs - startedAt);
    if (summary.mode !== "job") summaries.push(summary);
    yield;
  }
  const isWhole = ({ healthy, wanted }: ServiceSummary): number => Number(healthy >= wanted);
  summaries.sort((a, b) => isWhole(a) - isWhole(b) || (a.name < b.name ? -1 : 1));
  return { services, replicas, rollouts, oldestRolloutMs, named: summaries.slice(0, namedServicesMax) };
}
