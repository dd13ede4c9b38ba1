/**
 * Recognizes a bad version before its deadline:
 *
 * 1. A new replica rejects its health check for `rejectedMs`, while the old one of its slot is stopped.
 * 2. The new replicas fail most of their requests for `failingMs`, and the old ones did not.
 * 3. The port of a route refuses connections (route-check.ts).
 *
 * The first two do not apply while another part of the deploy is starting. It may be migrating data, and may be the cause of the errors.
 */
import { shortDurationText } from "../../../base/duration.ts";
import { batchMsFor, stretchFor } from "../../../units/core/pace.ts";
import { type ReplicaCounts, type RequestCounts, replicaReportPeriodMs } from "../../../units/core/report.ts";
import { defaultStartPeriodMs } from "../../spec/spec.ts";
import { outageOf } from "./dependencies.ts";
import { type Cluster, hostName, isHealthy, problemOf, type Replica, replicasOf } from "./observe.ts";
import type { Plan } from "./plan.ts";
import type { Rollout, ServiceState, Version } from "./records.ts";
import { siblingsOf } from "./replica-set.ts";
import { hasTraffic, replicaRequests } from "./requests.ts";
import { unreachedReplicas, unreachedRoute } from "./route-check.ts";

const rejectedMs = 10_000;
const failingMs = 10_000;
/** With little traffic, one replica among several gets only a few requests before they expire. */
const failuresMin = { amongSuccesses: 5, alone: 3 } as const;
/** The share of failed requests must rise by this much, so that 45 % against 55 % decides nothing. */
const riseMin = 0.3;
/** Neither request counts nor the replicas of other services cause a plan. */
const pollMs = 1000;
/** `requestMs` is the time for the first result of a new replica: at least, and for as long as its routes have traffic. */
const firstCounts = { baselineMin: 3, requestMs: { min: 4000, max: 30_000 }, pollMs: 200 } as const;

/** Null while the rollout may continue. */
export function badReleaseOf(plan: Plan, version: Version, isLate: boolean): Rollout["failure"] {
  const current = plan.replicas.filter((replica) => replica.version === version.version);
  return (
    rejectedCheck(plan, version, current) ??
    refusedRoute(plan, version, isLate) ??
    failedRequests(plan, version, current, isLate)
  );
}

function refusedRoute(plan: Plan, version: Version, isLate: boolean): Rollout["failure"] {
  if (unreachedReplicas(plan, version).length === 0) return null;
  plan.wakeIn(pollMs);
  const [, ...peers] = plan.cluster.catalog.deployOf(plan.state);
  const mayBeStarting = setsStartPeriod(version) || peers.some((each) => isStarting(each, plan.cluster));
  return unreachedRoute(plan, version, { isLate, mayBeStarting });
}

function rejectedCheck(plan: Plan, version: Version, current: readonly Replica[]): Rollout["failure"] {
  const rejecting = current.filter((replica) => rejectsCheck(replica) && hasNoFallback(replica, plan));
  if (rejecting.length === 0) return null;
  plan.wakeIn(pollMs);
  if (awaitsStart(plan, version)) return null;
  const [replica] = rejecting.filter(({ name }) => plan.hasLasted(`rejects ${name}`, "", rejectedMs));
  if (!replica) return null;
  const { name, machine } = replica;
  return {
    reason: `${name} on ${hostName(machine!, plan.cluster)} responded with errors for ${shortDurationText(rejectedMs)}: ${problemOf(replica, plan.cluster)}`,
    unit: name,
  };
}

/** Until it is decided, the new replicas are not `stable`, so no further old one stops. */
function failedRequests(
  plan: Plan,
  version: Version,
  current: readonly Replica[],
  isLate: boolean,
): Rollout["failure"] {
  const { baseline, id } = plan.state.rollout;
  if (!baseline) return null;
  plan.wakeIn(pollMs);
  const old = plan.replicas.filter((replica) => replica.version === plan.state.stable?.version);
  const [all, oldCounts] = [requestsOf(current, plan.cluster), requestsOf(old, plan.cluster)];
  const expectsCounts =
    baseline.requests >= firstCounts.baselineMin && justGotTraffic(plan, version, current);
  if (expectsCounts && all.requests === 0 && !isLate) {
    if (current.some(({ health }) => health === "stable")) plan.wakeIn(firstCounts.pollMs);
    plan.withholdStable(version.version);
    return null;
  }
  // Old replicas that get the same requests without a failure show that no client is at fault.
  const counts = oldCounts.requests > 0 && oldCounts.failures === 0 ? all : withoutRepeats(all);
  if (!isWorse(counts, baseline)) return null;
  const isDue = !awaitsStart(plan, version) && plan.hasLasted("requests", id, failingMs);
  const expectsMore = !hasEnoughFailures(counts) && hasTraffic(plan.cluster, version.spec.routes ?? []);
  if ((!isDue || expectsMore) && !isLate) {
    plan.withholdStable(version.version);
    return null;
  }
  if (!hasEnoughFailures(counts)) return null;
  // With little traffic, the old replicas' share is diluted by earlier requests.
  const failAsOften = oldCounts.failures * current.length > 0.75 * all.failures * old.length;
  if (failAsOften || !isWorse(counts, oldCounts)) {
    // This is recorded, because the last step of the rollout has no old replica to compare with.
    plan.setRollout(
      { baseline: undefined },
      "the old replicas fail their requests too; the rollout continues",
    );
    return null;
  }
  const failing = current.find((replica) => requestsOf([replica], plan.cluster).failures > 0);
  return { reason: `${failuresText(counts)} (TrafficCheck=no ignores this)`, unit: failing!.name };
}

/** True if the first new replica became healthy so recently that its requests may not have been reported yet. */
function justGotTraffic(plan: Plan, { spec }: Version, current: readonly Replica[]): boolean {
  if (!current.some(isHealthy)) return false;
  const hosts = plan.cluster.table.machines.size;
  // The write of the endpoints, their use by a proxy, and its report are each batched.
  const delayMs = 3 * batchMsFor(hosts) + replicaReportPeriodMs * stretchFor(hosts);
  const requestMs = firstCounts.requestMs[hasTraffic(plan.cluster, spec.routes ?? []) ? "max" : "min"];
  const waitMs = Math.min(requestMs + delayMs, spec.rollout.deadlineMs / 2);
  return !plan.hasLasted("first counts", plan.state.rollout.id, waitMs);
}

/** While other requests succeed, a client that repeats a broken URL counts once. */
function withoutRepeats({ requests, failures, repeats }: ReplicaCounts): RequestCounts {
  const ignored = failures < requests ? repeats : 0;
  return { requests: requests - ignored, failures: failures - ignored };
}

/** What a rollout to `version` compares its requests with. Undefined if it opts out, or if the deployed version does not work either. */
export function baselineOf(state: ServiceState, version: Version, cluster: Cluster): Rollout["baseline"] {
  const { routes, rollout } = version.spec;
  if (!routes || rollout.trafficCheck === "off" || version.version === state.stable?.version)
    return undefined;
  // An unfinished rollout may have stopped the deployed version.
  if (state.rollout.phase !== "deployed" && state.rollout.phase !== "rolled-back")
    return state.rollout.baseline;
  const old = replicasOf(state.name, cluster).filter(isHealthy);
  const { requests, failures } = requestsOf(old, cluster);
  return old.length === 0 || failures > requests / 2 ? undefined : { requests, failures };
}

/** Why the rollout is unlikely to succeed, although it may not have failed yet. Null if nothing suggests that. */
export function failingReason(state: ServiceState, cluster: Cluster): string | null {
  const { name, rollout, target, recorded } = state;
  const version = cluster.catalog.version(name, target.version);
  if (rollout.phase !== "rolling" || !version) return rollout.failure?.reason ?? null;
  const current = replicasOf(name, cluster).filter((replica) => replica.version === target.version);
  const isOverdue = ({ name: unit, health, report }: Replica): boolean =>
    recorded?.[unit] !== undefined &&
    (health === "pending" ||
      (health === "starting" && report?.active === "active" && !setsStartPeriod(version)));
  const refusing = current.find((each) => isHealthy(each) && each.report?.refusedPorts);
  if (refusing) return `${refusing.name} refuses connections on port ${refusing.report!.refusedPorts}`;
  const failing = current.find(
    (each) => each.health === "unhealthy" || rejectsCheck(each, 400) || isOverdue(each),
  );
  if (failing) return `${failing.name}: ${problemOf(failing, cluster) ?? failing.health}`;
  const counts = withoutRepeats(requestsOf(current, cluster));
  return hasEnoughFailures(counts) && shareOf(counts) > 0.5 ? failuresText(counts) : null;
}

function awaitsStart({ state, cluster }: Plan, { spec }: Version): boolean {
  return (
    cluster.catalog.deployOf(state).some((each) => isStarting(each, cluster)) ||
    spec.dependsOn.some((name) => !state.rollout.peers.includes(name) && outageOf(name, cluster))
  );
}

/** True if the rollout runs a job, or has a replica that has not given a definite response yet. */
export function isStarting(state: ServiceState, cluster: Cluster): boolean {
  const version = cluster.catalog.goalVersion(state);
  if (state.rollout.phase !== "rolling" || !version) return false;
  const replicas = replicasOf(state.name, cluster).filter(({ health }) => health !== "draining");
  const current = replicas.filter((replica) => replica.version === version.version);
  // It waits for its turn.
  if (current.length === 0 && replicas.some(isHealthy) && siblingsOf(state, cluster.catalog).length > 0)
    return false;
  if (version.spec.mode === "job" || current.length === 0) return true;
  if (current.some((each) => (rejectsCheck(each) ? setsStartPeriod(version) : !isHealthy(each)))) return true;
  // A check that passes, or an open port, does not rule out a maintenance page.
  const alone = current.filter((replica) => hasNoFallback(replica, { state, replicas }));
  const { requests, unavailable } = requestsOf(alone, cluster);
  return unavailable > requests / 4;
}

function setsStartPeriod({ spec: { health, imageHealth }, keepsStartPeriod }: Version): boolean {
  if (!health) return Boolean(imageHealth?.startPeriodMs);
  return keepsStartPeriod ?? (health.startPeriodMs > 0 && health.startPeriodMs !== defaultStartPeriodMs);
}

/** True if the deployed version had a replica in this slot, which has been stopped. */
function hasNoFallback(
  { slot }: Replica,
  { state: { stable }, replicas }: Pick<Plan, "state" | "replicas">,
): boolean {
  if (!stable || (stable.replicas !== "all" && slot > stable.replicas)) return false;
  return !replicas.some((other) => other.slot === slot && other.version === stable.version);
}

/** A 4xx is not enough for a rollback: Tomcat, for example, returns 404 until its application has started. */
function rejectsCheck({ condition, report }: Replica, statusMin = 500): boolean {
  return condition === "live" && (report?.checkStatus ?? 0) >= statusMin;
}

function requestsOf(replicas: readonly Replica[], cluster: Cluster): ReplicaCounts {
  const units = new Set(replicas.map(({ name }) => name));
  return replicaRequests(cluster, (unit) => units.has(unit));
}

function shareOf({ requests, failures }: RequestCounts): number {
  return failures / Math.max(1, requests);
}

function hasEnoughFailures({ requests, failures }: RequestCounts): boolean {
  return failures >= failuresMin[failures < requests ? "amongSuccesses" : "alone"];
}

function isWorse(counts: RequestCounts, other: RequestCounts): boolean {
  return shareOf(counts) > Math.max(0.5, shareOf(other) + riseMin);
}

function failuresText({ requests, failures }: RequestCounts): string {
  return `the new replicas failed ${failures} of ${requests} requests`;
}
