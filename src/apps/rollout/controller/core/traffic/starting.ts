/** Whether a service may still be starting. It may be migrating data then, so errors are no reason to stop it before its deadline. */
import { keepsData } from "../../../../spec/model/mounts.ts";
import { defaultStartPeriodMs } from "../../../../spec/model/spec.ts";
import { outageOf } from "../dependencies.ts";
import { siblingsOf } from "../members/replica-set.ts";
import { type Cluster, isHealthy, type Replica, replicasOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import type { ServiceState, Version } from "../records.ts";
import { requestsOf } from "./requests.ts";

export function awaitsStart({ state, cluster }: Plan, { spec }: Version): boolean {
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

export function setsStartPeriod({ spec: { health, imageHealth }, keepsStartPeriod }: Version): boolean {
  if (!health) return Boolean(imageHealth?.startPeriodMs);
  return keepsStartPeriod ?? (health.startPeriodMs > 0 && health.startPeriodMs !== defaultStartPeriodMs);
}

/** True if the deployed version had a replica in this slot, which has been stopped. */
export function hasNoFallback(
  { slot }: Replica,
  { state: { stable }, replicas }: Pick<Plan, "state" | "replicas">,
): boolean {
  if (!stable || (stable.replicas !== "all" && slot > stable.replicas)) return false;
  return !replicas.some((other) => other.slot === slot && other.version === stable.version);
}

/** A 4xx is not enough for a rollback: Tomcat, for example, returns 404 until its application has started. */
export function rejectsCheck({ condition, report }: Replica, statusMin = 500): boolean {
  return condition === "live" && (report?.checkStatus ?? 0) >= statusMin;
}

/** True if the service has data or a start period, so that its 503 may be the maintenance page of a migration. */
export function mayBeMigrating(state: ServiceState, { catalog }: Cluster): boolean {
  const version = catalog.goalVersion(state);
  return version?.spec.mode === "service" && (keepsData(version.spec) || setsStartPeriod(version));
}

/** True if the service counts as healthy as soon as it runs, because its file has neither a check nor a route. */
export function hidesItsStart(state: ServiceState, { catalog }: Cluster): boolean {
  const spec = catalog.goalVersion(state)?.spec;
  return spec?.mode === "service" && !spec.health && !spec.routes;
}
