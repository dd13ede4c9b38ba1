/**
 * Recognizes a bad version before its deadline:
 *
 * 1. A new replica rejects its health check for `rejectedMs`, while the old one of its slot is stopped and nothing else is starting.
 * 2. The port of a route refuses connections (route-check.ts).
 * 3. A route that worked before keeps failing (regression.ts).
 */
import { shortDurationText } from "../../../../base/duration.ts";
import { type Cluster, hostName, isHealthy, problemOf, type Replica, replicasOf } from "./observe.ts";
import type { Plan } from "./plan.ts";
import type { Rollout, ServiceState, Version } from "./records.ts";
import { newReplicasFailure } from "./traffic/regression.ts";
import { failuresText, hasEnoughFailures, requestsOf, shareOf, withoutRepeats } from "./traffic/requests.ts";
import { unreachedReplicas, unreachedRoute } from "./traffic/route-check.ts";
import { probeFailure } from "./traffic/route-evidence.ts";
import { awaitsStart, hasNoFallback, isStarting, rejectsCheck, setsStartPeriod } from "./traffic/starting.ts";

const rejectedMs = 10_000;
/** The replicas of other services do not cause a plan. */
const pollMs = 1000;

/** Null while the rollout may continue. */
export function badReleaseOf(plan: Plan, version: Version, isLate: boolean): Rollout["failure"] {
  const current = plan.replicas.filter((replica) => replica.version === version.version);
  return (
    rejectedCheck(plan, version, current) ??
    refusedRoute(plan, version, isLate) ??
    newReplicasFailure(plan, version, isLate)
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

/** Why the rollout is unlikely to succeed, although it may not have failed yet. Null if nothing suggests that. */
export function failingReason(state: ServiceState, cluster: Cluster): string | null {
  const { name, rollout, target, recorded } = state;
  const version = cluster.catalog.version(name, target.version);
  if (rollout.phase === "ready") return probeFailure(state, cluster);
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
  const all = requestsOf(current, cluster);
  const counts = all.failures < all.requests ? withoutRepeats(all) : all;
  const isFailing = hasEnoughFailures(counts) && shareOf(counts) > 0.5;
  return isFailing ? failuresText(counts, "the new replicas") : probeFailure(state, cluster);
}
