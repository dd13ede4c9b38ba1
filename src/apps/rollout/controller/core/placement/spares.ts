/**
 * Replaces the replicas of an unreachable or evicted host without waiting for the agent TTL. Each replica that may run twice gets a spare: a replica
 * in the same slot whose unit names it. While both exist, converge.ts sees only the original, and the engine does not move it.
 *
 *     host unreachable ─► spare created ─┬─► the host returns, and the original is stable ─► the spare is removed
 *                                        └─► the host is gone, or the original does not recover ─► the original is removed
 */

import { isEvicted, mayBeReplaced, mayTakeReplicas } from "../../../../../units/core/host-state.ts";
import { serviceOfName } from "../../../../spec/model/replica-unit.ts";
import { type Cluster, hostName, type Replica, workloadOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { type Version, withReplicas } from "../records.ts";
import { forbidsOverlap, trialUnit } from "../template.ts";
import { avoidedHosts } from "./moves.ts";

/** A host that has just returned may fail again at once. */
const returnMs = 3000;
/** The time that an original gets to become healthy. After a reboot it has to start again. */
const recoveryMs = 10_000;

/** The replica that this one is a spare for, while that exists. */
export function originalOf({ unit }: Replica, replicas: readonly Replica[]): Replica | undefined {
  const { spareFor } = unit.requirements.replica!;
  return spareFor === undefined ? undefined : replicas.find(({ name }) => name === spareFor);
}

export function planSpares(plan: Plan, goal: Version): void {
  const covered = new Set<Replica>();
  for (const spare of plan.replicas) {
    const original = originalOf(spare, plan.replicas);
    if (!original) continue;
    covered.add(spare);
    if (!isLost(spare, plan)) covered.add(original);
    if (!plan.isLeaving(original) && !plan.isLeaving(spare)) keepOne(plan, original, spare);
  }
  // The engine would not move the original until this spare has drained.
  for (const spare of plan.withdrawn) {
    const original = originalOf(spare, plan.replicas);
    if (original?.condition === "gone")
      plan.removeNow(spare, `it was draining when ${original.name} was lost`);
  }
  if (!plan.isEmpty) return;
  const lost = plan.replicas.filter((replica) => isLost(replica, plan) && !covered.has(replica));
  for (const [number, replicas] of Map.groupBy(lost, ({ version }) => version)) {
    const stored = plan.version(number);
    const version = stored && withReplicas(stored, goal.spec.replicas);
    if (version && [version, goal].every((each) => mayOverlap(each, plan.cluster)))
      createSpares(plan, version, replicas);
  }
}

function isLost(replica: Replica, { state, cluster }: Plan): boolean {
  const { machine, unit, report } = replica;
  if (machine === null || !mayBeReplaced(machine, workloadOf(state.name), cluster)) return false;
  // Its spare would fill the next disk.
  if (serviceOfName(cluster.table.storedHost(machine)?.fault?.filledBy ?? "") === state.name) return false;
  return unit.desired === "launched" && report?.health !== "succeeded" && mayRunTwice(replica, cluster);
}

export function mayGetSpare(replica: Replica, version: Version, cluster: Cluster): boolean {
  return mayRunTwice(replica, cluster) && mayOverlap(version, cluster);
}

/** `Lost=run` excludes jobs and replicas with data, and a pin excludes Replicas=all. */
function mayRunTwice({ pin, unit }: Replica, { catalog }: Cluster): boolean {
  return pin === null && catalog.registry.lostOf(unit) === "run";
}

function mayOverlap({ spec }: Version, cluster: Cluster): boolean {
  return !forbidsOverlap(spec, cluster.catalog.registry.defaultLost);
}

/** Only as many as fit now. */
function createSpares(plan: Plan, version: Version, originals: readonly Replica[]): void {
  const workload = workloadOf(plan.state.name);
  // The engine avoids only the hosts that are evicted for all services.
  const faulty = originals.flatMap(({ machine }) =>
    mayTakeReplicas(machine!, plan.cluster) ? machine! : [],
  );
  const avoid = [...new Set([...faulty, ...avoidedHosts(plan.state)])];
  const units = originals.map((_, index) => trialUnit(version, index, { avoid: faulty }));
  const room = plan.cluster.engine
    .tryPlacing({ units })
    .filter(({ machine }) => machine !== null && mayTakeReplicas(machine, plan.cluster, workload)).length;
  for (const { name, slot, machine } of originals.slice(0, room)) {
    const state = isEvicted(machine!, plan.cluster, workload) ? "faulty" : "unreachable";
    const reason = `a spare for ${name}, because ${hostName(machine!, plan.cluster)} is ${state}`;
    plan.create(version, { slot, avoid, spareFor: name }, reason);
  }
}

function keepOne(plan: Plan, original: Replica, spare: Replica): void {
  const { name, condition, health } = original;
  if (condition === "suspect" || isLost(original, plan)) return;
  const dropSpare = (why: string): boolean => plan.remove(spare, `it was a spare for ${name}, ${why}`);
  const dropOriginal = (why: string): boolean => plan.remove(original, `${why}; ${spare.name} replaces it`);
  if (condition !== "live") {
    // As for any unit that fits nowhere else, the original then runs again if its host returns.
    if (spare.machine === null) dropSpare("and fits on no host");
    else dropOriginal("its host is down");
  } else if (health === "stable") {
    if (plan.hasLasted(`returned ${name}`, "", returnMs)) dropSpare("which is back");
  } else if (health !== "healthy" && plan.hasLasted(`recovering ${name}`, "", recoveryMs)) {
    if (["starting", "healthy", "stable"].includes(spare.health)) dropOriginal("it has not recovered");
    else dropSpare("and is no healthier");
  }
}
