/**
 * A deploy fails if a route that worked before it keeps failing. Probes and visitors' requests are both evidence.
 *
 * | When                   | Which replicas                 | While they fail          |
 * |------------------------|--------------------------------|--------------------------|
 * | A service rolls out    | Its new ones                   | No further old one stops |
 * | All services are ready | Those of every watched service | The deploy does not end  |
 *
 * Between the two, old and new versions run together, and a failure of an unchanged service says nothing about the result.
 */
import { batchMsFor, stretchFor } from "../../../units/core/pace.ts";
import { type ProbeResult, type RequestCounts, replicaReportPeriodMs } from "../../../units/core/report.ts";
import { routeId } from "../../spec/route.ts";
import type { RouteWatch, WatchedRoute } from "../../spec/route-watch.ts";
import { dependsOn } from "./dependencies.ts";
import { type Cluster, isHealthy, type Replica, replicasOf } from "./observe.ts";
import type { Plan } from "./plan.ts";
import { goalOf, isInProgress, type Rollout, type ServiceState, type Version } from "./records.ts";
import {
  failuresText,
  hasEnoughFailures,
  hasTraffic,
  requestsOf,
  shareOf,
  withoutRepeats,
} from "./requests.ts";
import { changesVersion, probePollMs, probeResults, watchOf } from "./route-watch.ts";
import { awaitsStart, hidesItsStart, mayBeMigrating } from "./starting.ts";
import { allConfirm } from "./traffic.ts";

type Failure = NonNullable<Rollout["failure"]>;
type View = Pick<Plan, "state" | "cluster">;

interface Regression extends Failure {
  /** The responses are 502, 503 or 504, which a program also causes while it starts. */
  readonly isUnavailable: boolean;
  /** False while visitors have sent too few requests to fail a deploy. */
  readonly isCertain: boolean;
}

/** How long a route must keep failing. */
const failingMs = { errors: 10_000, unavailable: 30_000 } as const;
/** The share of failed requests must rise by this much, so that 45 % against 55 % decides nothing. */
const riseMin = 0.3;
const busyRequests = 5;
/** Neither request counts nor the replicas of other services cause a plan. */
const pollMs = 1000;
/** The longest wait for a probe's result, or for mixed counts of requests to become clear. */
const evidenceMsMax = 15_000;
/** `requestMs` is the time for the first result of a new replica: at least, and for as long as its routes have traffic. */
const firstCounts = { baselineMin: 3, requestMs: { min: 4000, max: 30_000 }, pollMs: 200 } as const;
const advice = "if that is intended, pass --force or set TrafficCheck=no";

/** For a service that is rolling out. Null while it may continue. */
export function newReplicasFailure(plan: Plan, version: Version, isLate: boolean): Failure | null {
  const { state, cluster } = plan;
  const watch = watchOf(state, cluster.catalog);
  if (!watch?.traffic[state.name] || !changesVersion(state)) return null;
  plan.wakeIn(pollMs);
  const current = plan.replicas.filter((replica) => replica.version === version.version);
  const old = plan.replicas.filter((replica) => replica.version === state.stable?.version);
  const visitors = failingVisitors(plan, watch, state, { current, old });
  const regression = visitors?.isCertain ? visitors : (failingProbe(plan, watch, state, current) ?? visitors);
  if (!regression) {
    if (!isLate && awaitsFirstCounts(plan, watch, version, current)) plan.withholdStable(version.version);
    return null;
  }
  // Visitors must not keep getting errors that the old replicas would spare them.
  const isUrgent = regression === visitors && old.length > 0;
  const mayBeStarting =
    awaitsStart(plan, version) || (regression.isUnavailable && mayBeMigrating(state, cluster));
  const limitMs = failingMs[regression.isUnavailable && !isUrgent ? "unavailable" : "errors"];
  const isDue = isLate || (!mayBeStarting && plan.hasLasted("failing", state.rollout.id, limitMs));
  const expectsMore = !regression.isCertain && !isLate && hasTraffic(cluster, version.spec.routes ?? []);
  if (!isDue || expectsMore) {
    plan.withholdStable(version.version);
    return null;
  }
  if (!regression.isCertain) return null;
  if (regression !== visitors || !failAlike(plan, { current, old })) return failureOf(regression);
  // This is recorded, because the last step of the rollout has no old replica to compare with.
  plan.setRollout({ failedAlike: true }, "the old replicas fail their requests too; the rollout continues");
  return null;
}

/** For the service that has the watch, once all services of its deploy are ready. */
export function finalVerdict(plan: Plan, watch: RouteWatch): "passed" | "waiting" | Failure {
  const { state, cluster } = plan;
  const { id } = state.rollout;
  const members = [state, ...cluster.catalog.deployOf(state).slice(1)];
  const services = Object.keys(watch.traffic)
    .flatMap((name) => cluster.catalog.state(name) ?? [])
    // Another command has stopped it, or is changing it.
    .filter(
      (each) => goalOf(each)?.replicas && (each.rollout.id === id || !isInProgress(each.rollout.phase)),
    );
  if (watch.step !== "after" && watch.routes.length > 0) {
    if (oldVersionAnswers(plan, members, services)) plan.wakeIn(probePollMs);
    else plan.set({ rollout: { ...state.rollout, watch: { ...watch, step: "after" } } });
    return "waiting";
  }
  plan.wakeIn(pollMs);
  const deadlineMs = Math.max(
    ...members.map((each) => cluster.catalog.goalVersion(each)?.spec.rollout.deadlineMs ?? 0),
  );
  const isLate = plan.hasLasted("verdict", id, deadlineMs);
  const mayWait = !isLate && !plan.hasLasted("evidence", id, evidenceMsMax);
  let isOpen = false;
  for (const service of services) {
    const current = replicasOf(service.name, cluster).filter(({ health }) => health !== "draining");
    const visitors = failingVisitors(plan, watch, service, { current, old: [] });
    const regression = failingProbe(plan, watch, service, current) ?? (visitors?.isCertain ? visitors : null);
    if (!regression) {
      isOpen ||= mayWait && lacksEvidence(plan, watch, service, current);
      continue;
    }
    const mayBeStarting =
      regression.isUnavailable && members.some((each) => mayBeStartingFor(each, service, plan));
    const limitMs = failingMs[regression.isUnavailable ? "unavailable" : "errors"];
    if (isLate || (!mayBeStarting && plan.hasLasted(`failing ${service.name}`, id, limitMs)))
      return failureOf({
        ...regression,
        unit: members.includes(service) ? regression.unit : (plan.replicas[0]?.name ?? regression.unit),
      });
    isOpen = true;
  }
  return isOpen ? "waiting" : "passed";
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

function failureOf({ reason, unit }: Regression): Failure {
  return { reason: `${reason} (${advice})`, unit };
}

/** True if a service in front may still reach a replica that is draining, such as through a connection that nginx keeps open. */
function oldVersionAnswers(
  plan: Plan,
  members: readonly ServiceState[],
  services: readonly ServiceState[],
): boolean {
  const { cluster } = plan;
  const connected = [...cluster.table.machines.values()].flatMap(
    ({ report }) => report.machine.ingress?.connections ?? [],
  );
  return members
    .filter((member) => services.some(({ name }) => name !== member.name))
    .some(({ name }) => {
      const draining = replicasOf(name, cluster).filter(({ health }) => health === "draining");
      if (draining.length === 0) return false;
      const isConfirmed = allConfirm(cluster.catalog.endpointsRevision(name), true, cluster);
      return !isConfirmed || draining.some(({ report }) => connected.includes(report?.address ?? ""));
    });
}

/** True if `member` may not have finished its start, and that could be why `service` is unavailable. */
function mayBeStartingFor(member: ServiceState, service: ServiceState, { state, cluster }: Plan): boolean {
  const isUnchanged = service.rollout.id !== state.rollout.id;
  const mayBeNeeded =
    isUnchanged || member.name === service.name || dependsOn(service, member, cluster.catalog);
  return (
    mayBeNeeded &&
    changesVersion(member) &&
    (hidesItsStart(member, cluster) || mayBeMigrating(member, cluster))
  );
}

/** For each watched route of the service, the results that concern these replicas. */
function probesOf(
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
    .filter(({ id }) => own.has(id))
    .map((before) => ({ before, results: results.filter(({ route }) => route === before.id) }));
}

/** One response from any host and replica is enough, because a single broken host says nothing about the version. */
function failingProbe(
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
function failingVisitors(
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

function failAlike({ cluster }: Plan, { current, old }: Versions): boolean {
  const all = requestsOf(current, cluster);
  const beside = requestsOf(old, cluster);
  // With little traffic, the old replicas' share is diluted by earlier requests.
  const failAsOften = beside.failures * current.length > 0.75 * all.failures * old.length;
  return failAsOften || !isWorse(all, beside);
}

/** True if a probe has no result yet, or an unchanged service has new failures among requests from before the switch. */
function lacksEvidence(
  plan: Plan,
  watch: RouteWatch,
  service: ServiceState,
  replicas: readonly Replica[],
): boolean {
  const { state, cluster } = plan;
  if (probesOf(plan, watch, service, replicas).some(({ results }) => results.length === 0)) {
    plan.wakeIn(probePollMs);
    return true;
  }
  const before = watch.traffic[service.name]!;
  const isAlone = service.name === state.name && state.rollout.peers.length === 0;
  if (isAlone || before.requests === 0) return false;
  const counts = requestsOf(replicas, cluster);
  if (counts.failures > 1 && shareOf(counts) > shareOf(before) + riseMin / 2) return true;
  const isBusy = hasTraffic(cluster, cluster.catalog.goalVersion(service)?.spec.routes ?? []);
  return isBusy && !plan.hasLasted("last counts", state.rollout.id, replicaReportPeriodMs);
}

/** True if the first new replica became healthy so recently that its requests may not have been reported yet. */
function awaitsFirstCounts(
  plan: Plan,
  watch: RouteWatch,
  { spec }: Version,
  current: readonly Replica[],
): boolean {
  const { state, cluster } = plan;
  const before = watch.traffic[state.name]!;
  if (before.requests < firstCounts.baselineMin || shareOf(before) > 0.5 || !current.some(isHealthy))
    return false;
  const hosts = cluster.table.machines.size;
  // The write of the endpoints, their use by a proxy, and its report are each batched.
  const delayMs = 3 * batchMsFor(hosts) + replicaReportPeriodMs * stretchFor(hosts);
  const requestMs = firstCounts.requestMs[hasTraffic(cluster, spec.routes ?? []) ? "max" : "min"];
  const waitMs = Math.min(requestMs + delayMs, spec.rollout.deadlineMs / 2);
  if (plan.hasLasted("first counts", state.rollout.id, waitMs) || requestsOf(current, cluster).requests > 0)
    return false;
  if (current.some(({ health }) => health === "stable")) plan.wakeIn(firstCounts.pollMs);
  return true;
}

function isWorse(counts: RequestCounts, other: RequestCounts): boolean {
  return shareOf(counts) > Math.max(0.5, shareOf(other) + riseMin);
}
