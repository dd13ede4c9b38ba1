/**
 * Every host acts on every write of a service's endpoints or membership. If each replica caused its own write, the cost of a deploy for
 * one host would grow with the cluster, so these writes keep a minimum distance. Below 10 hosts there is none.
 */
import { batchMsFor } from "../../../units/core/pace.ts";
import type { Endpoints } from "../../spec/endpoints.ts";
import { membershipPrefix } from "../../spec/membership.ts";
import type { Plan } from "./plan.ts";
import type { ServiceState } from "./records.ts";

/** How many times longer new replicas may wait for traffic while others are still starting. */
const startingFactor = 10;

/** Takes the records out of the plan that can wait. `state` is the service's state before the plan. */
export function batchWrites(plan: Plan, state: ServiceState): void {
  const { catalog, table } = plan.cluster;
  const hosts = table.machines.size;
  const gapMs = batchMsFor(hosts);
  // A drain counts from its write, and a finished rollout promises that its replicas receive traffic.
  const isUrgent = plan.state.rollout !== state.rollout || plan.replicas.some((each) => plan.isLeaving(each));
  if (gapMs === 0 || isUrgent) return;

  const membership = catalog.registry.records.get(membershipPrefix + state.name);
  if (membership && !plan.hasLasted("membership", `${membership.revision}`, gapMs)) plan.membership = null;

  const [before, after] = [catalog.endpoints(state.name), plan.endpoints];
  if (!before) return;
  const starting = plan.replicas.filter(({ health }) => health === "starting").length;
  // A rollout that checks requests must see them before the replica is stable.
  const mayWait = after && !state.rollout.baseline && onlyAdds(before, after);
  const extraMs = mayWait ? startingFactor * batchMsFor(Math.min(hosts, starting)) : 0;
  if (!plan.hasLasted("endpoints", `${catalog.endpointsRevision(state.name)}`, gapMs + extraMs))
    plan.endpoints = null;
}

/** True if the service serves as well without the change, only with fewer replicas. */
function onlyAdds(before: Endpoints, after: Endpoints): boolean {
  if (before.replicas.length === 0) return after.replicas.length === 0;
  const kept = new Map(after.replicas.map((each) => [each.unit, each]));
  return before.replicas.every((each) => JSON.stringify(each) === JSON.stringify(kept.get(each.unit)));
}
