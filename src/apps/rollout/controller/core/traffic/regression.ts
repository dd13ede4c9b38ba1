/**
 * A deploy fails if a route that worked before it keeps failing. route-evidence.ts reads that from probes and visitors' requests.
 *
 * | When                   | Which replicas                 | While they fail          |
 * |------------------------|--------------------------------|--------------------------|
 * | A service rolls out    | Its new ones                   | No further old one stops |
 * | All services are ready | Those of every watched service | The deploy does not end  |
 *
 * Between the two, old and new versions run together, and a failure of an unchanged service says nothing about the result.
 */
import { batchMsFor, stretchFor } from "../../../../../units/core/pace.ts";
import { replicaReportPeriodMs } from "../../../../../units/core/report.ts";
import type { RouteWatch } from "../../../../spec/model/route-watch.ts";
import { dependsOn } from "../dependencies.ts";
import { isHealthy, type Replica, replicasOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { goalOf, isInProgress, type Rollout, type ServiceState, type Version } from "../records.ts";
import { hasTraffic, requestsOf, shareOf } from "./requests.ts";
import { failAlike, failingProbe, failingVisitors, probesOf, type Regression } from "./route-evidence.ts";
import { changesVersion, probePollMs, watchOf } from "./route-watch.ts";
import { awaitsStart, hidesItsStart, mayBeMigrating } from "./starting.ts";
import { allConfirm } from "./traffic.ts";

type Failure = NonNullable<Rollout["failure"]>;

/** How long a route must keep failing. */
const failingMs = { errors: 10_000, unavailable: 30_000 } as const;
/** Neither request counts nor the replicas of other services cause a plan. */
const pollMs = 1000;
/** The longest wait for a probe's result, or for mixed counts of requests to become clear. */
const evidenceMsMax = 15_000;
const oldVersionMsMax = 60_000;
/** The counts cover several seconds, so the first failures after a switch are a small share. */
const suspiciousRise = 0.05;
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
  const members = cluster.catalog.deployOf(state);
  const services = Object.keys(watch.traffic)
    .flatMap((name) => cluster.catalog.state(name) ?? [])
    // Another command has stopped it, or is changing it.
    .filter(
      (each) => goalOf(each)?.replicas && (each.rollout.id === id || !isInProgress(each.rollout.phase)),
    );
  if (watch.step !== "after" && watch.routes.length > 0) {
    const behindOthers = members.filter((member) => services.some(({ name }) => name !== member.name));
    const answering = behindOthers.filter(({ name }) => oldVersionAnswers(plan, name));
    if (answering.length > 0 && !plan.hasLasted("old version", id, oldVersionMsMax)) plan.wakeIn(probePollMs);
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
    // The log of a changed service explains more than that of the one in front.
    const unit = service.rollout.id === id ? regression.unit : (plan.replicas[0]?.name ?? regression.unit);
    if (isLate || (!mayBeStarting && plan.hasLasted(`failing ${service.name}`, id, limitMs)))
      return failureOf({ ...regression, unit });
    isOpen = true;
  }
  return isOpen ? "waiting" : "passed";
}

function failureOf({ reason, unit, isUnavailable }: Regression): Failure {
  const ofSlowStart = isUnavailable ? "if it starts slowly, add a health check; " : "";
  return { reason: `${reason} (${ofSlowStart}${advice})`, unit };
}

/** True if a service in front may still reach an old replica. nginx and Caddy keep a connection open until the replica has exited. */
function oldVersionAnswers(plan: Plan, service: string): boolean {
  const { cluster } = plan;
  const draining = replicasOf(service, cluster).filter(({ health }) => health === "draining");
  if (draining.length > 0 && !allConfirm(cluster.catalog.endpointsRevision(service), true, cluster))
    return true;
  const addresses = [...cluster.table.machines.values()].flatMap(
    ({ report }) => report.machine.ingress?.connections ?? [],
  );
  const isConnected = draining.some(({ report }) => addresses.includes(report?.address ?? ""));
  // Hosts report no connections to a replica that has been removed.
  const wasConnected = plan.first(`connected ${service}`, `${isConnected}`) === "true";
  return draining.length > 0 ? isConnected : wasConnected && cluster.catalog.hasStopping(service);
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
  if (counts.failures > 1 && shareOf(counts) > shareOf(before) + suspiciousRise) return true;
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
