/** Compares the probes and the visitors' requests of a watched service with those from before its deploy. */
import type { ProbeResult, RequestCounts } from "../../../../../units/core/report.ts";
import { routeId } from "../../../../spec/model/route.ts";
import type { RouteWatch, WatchedRoute } from "../../../../spec/model/route-watch.ts";
import { type Cluster, type Replica, replicasOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import type { Rollout, ServiceState } from "../records.ts";
import { failuresText, hasEnoughFailures, requestsOf, shareOf, withoutRepeats } from "./requests.ts";
import { probeResults, watchOf } from "./route-watch.ts";

type View = Pick<Plan, "state" | "cluster">;

export interface Regression extends NonNullable<Rollout["failure"]> {
  /** The responses are 502, 503 or 504, which a program also causes while it starts. */
  readonly isUnavailable: boolean;
  /** False while visitors have sent too few requests to fail a deploy. */
  readonly isCertain: boolean;
}

/** The share of failed requests must rise by this much, so that 45 % against 55 % decides nothing. */
const riseMin = 0.3;
/** A site with this many recent requests is not quiet. */
const busyRequests = 5;

/** For each watched route of the service, the results that concern these replicas. */
export function probesOf(
  plan: View,
  watch: RouteWatch,
  service: ServiceState,
  replicas: readonly Replica[],
): { before: WatchedRoute; results: ProbeResult[] }[] {
  const routes = plan.cluster.catalog.goalVersion(service)?.spec.routes ?? [];
  const own = new Set(routes.filter(({ port }) => port).map(routeId));
  const units = new Set(replicas.map(({ name }) => name));
  // A route may have no replica while it rolls out, but not afterwards.
  if (watch.step === "after") units.add("");
  const results = probeResults(plan, watch).filter(({ unit }) => units.has(unit));
  return watch.routes
    .filter(({ id, status }) => own.has(id) && status !== undefined)
    .map((before) => ({ before, results: results.filter(({ route }) => route === before.id) }));
}

/** One response from any host and replica is enough, because a single broken host says nothing about the version. */
export function failingProbe(
  plan: View,
  watch: RouteWatch,
  service: ServiceState,
  replicas: readonly Replica[],
): Regression | null {
  for (const { before, results } of probesOf(plan, watch, service, replicas)) {
    const [first] = results;
    if (!first || results.some(({ status }) => status < 500)) continue;
    return {
      reason: `the route ${before.id} answered ${before.status} before, and now answers ${first.status}`,
      unit: first.unit || null,
      isUnavailable: first.status >= 502 && first.status <= 504,
      isCertain: true,
    };
  }
  return null;
}

interface Versions {
  readonly current: readonly Replica[];
  readonly old: readonly Replica[];
}

/** Most requests fail, and visitors were answered before, or still are by the old replicas. */
export function failingVisitors(
  { cluster, state }: Plan,
  watch: RouteWatch,
  service: ServiceState,
  { current, old }: Versions,
): Regression | null {
  const before = watch.traffic[service.name]!;
  if (service.rollout.id === state.rollout.id && service.rollout.failedAlike) return null;
  const all = requestsOf(current, cluster);
  const beside = requestsOf(old, cluster);
  // Old replicas that get the same requests without a failure show that no client is at fault.
  const isProven = beside.requests > 0 && beside.failures === 0;
  const wasWorking = before.requests > 0 && shareOf(before) <= 0.5;
  // If a busy site fails all requests, one URL is its traffic. On a quiet site, it may be one client's.
  const isOutage = all.failures === all.requests && before.requests >= busyRequests;
  const counts = isProven || isOutage ? all : withoutRepeats(all);
  if (!(isProven || wasWorking) || !isWorse(counts, before)) return null;
  const [route] = cluster.catalog.goalVersion(service)?.spec.routes ?? [];
  const earlier = wasWorking ? before : beside;
  return {
    reason: `${failuresText(counts, route ? `the route ${routeId(route)}` : service.name)} of visitors, and ${earlier.failures} of ${earlier.requests} before`,
    unit: current.find((replica) => requestsOf([replica], cluster).failures > 0)?.name ?? null,
    isUnavailable: all.unavailable > all.failures / 2,
    isCertain: hasEnoughFailures(counts),
  };
}

export function failAlike({ cluster }: Plan, { current, old }: Versions): boolean {
  const all = requestsOf(current, cluster);
  const beside = requestsOf(old, cluster);
  // With little traffic, the old replicas' share is diluted by earlier requests.
  const failAsOften = beside.failures * current.length > 0.75 * all.failures * old.length;
  return failAsOften || !isWorse(all, beside);
}

/** What the probes have found wrong with the service's new replicas, or at the end with any watched route. Null if nothing. */
export function probeFailure(state: ServiceState, cluster: Cluster): string | null {
  const watch = watchOf(state, cluster.catalog);
  if (!watch) return null;
  for (const name of watch.step === "after" ? Object.keys(watch.traffic) : [state.name]) {
    const service = cluster.catalog.state(name);
    const current = replicasOf(name, cluster).filter(({ version }) => version === service?.target.version);
    const regression = service && failingProbe({ state, cluster }, watch, service, current);
    if (regression) return regression.reason;
  }
  return null;
}

function isWorse(counts: RequestCounts, other: RequestCounts): boolean {
  return shareOf(counts) > Math.max(0.5, shareOf(other) + riseMin);
}
