/**
 * Keeps a large cluster from doing everything at once. Below 10 hosts, nothing waits.
 *
 * 1. Every host acts on every write of a service's endpoints or membership, so changes are collected first.
 * 2. Hosts may take as long to act on new endpoints, and each chooses its own moment.
 * 3. Replicas are created in batches, because their hosts all call the servers while they set them up.
 */
import { answersProbes } from "../../../../units/core/host-state.ts";
import { batchMsFor } from "../../../../units/core/pace.ts";
import type { Endpoints, SlotEndpoint } from "../../../spec/model/endpoints.ts";
import { listedPrimary } from "./members/primary.ts";
import type { Replica } from "./observe.ts";
import type { Plan } from "./plan.ts";
import { isInProgress, type ServiceState } from "./records.ts";
import { watchOf } from "./traffic/route-watch.ts";

/** How many times longer an unimportant change of a service with many replicas may wait. */
const unimportantFactor = 20;
const hostsPerBatch = 10;
/** A replica holds up the next batch for at most this long. One that pulls an image does not, so that pulls overlap. */
const setupMsMax = 15_000;

/** Rule 3: how many replicas this plan may create. */
export function creationLimit(plan: Plan, current: readonly Replica[], wanted: number): number {
  const hosts = plan.cluster.table.machines.size;
  if (hosts <= hostsPerBatch) return wanted;
  const size = hostsPerBatch * Math.ceil(wanted / hosts);
  const inSetup = current.filter(
    ({ name, health, report }) =>
      ["pending", "starting", "unknown"].includes(health) &&
      report?.active !== "active" &&
      !report?.pulledBytes &&
      !plan.hasLasted(`setup ${name}`, "", setupMsMax),
  );
  return inSetup.length > size / 3 ? 0 : size;
}

/** Rules 1 and 2: takes the records out of the plan that can wait. `state` is the service's state before the plan. */
export function batchWrites(plan: Plan, state: ServiceState): void {
  const { catalog, table } = plan.cluster;
  const hosts = table.machines.size;
  const batchMs = batchMsFor(hosts);
  if (batchMs === 0) return;
  const before = catalog.endpoints(state.name);
  const isFailover = plan.endpoints !== null && listedPrimary(plan.endpoints) !== listedPrimary(before);
  // A drain counts from its write, and a finished rollout promises that every host reaches the service.
  const isHeld = Boolean(plan.endpoints?.hold ?? before?.hold);
  const drains = isHeld || plan.replicas.some((each) => plan.isLeaving(each));
  const isDue = drains || isFailover || plan.state.rollout !== state.rollout;
  if (plan.membership && !isDue && !plan.hasLasted("membership", "", batchMs)) plan.membership = null;

  const longMs =
    unimportantFactor * batchMsFor(Math.min(hosts, (plan.endpoints ?? before)?.slots?.length ?? 0));
  // Until then, some hosts may have yet to apply the first write that listed a replica.
  const isReached = Boolean(before?.replicas.length) && plan.hasLasted("listed", "", longMs);
  const isUrgent = drains || isFailover || (isDue && !isReached);
  const after =
    plan.endpoints ?? (isUrgent && !plan.isFinal && (before?.applyWithinMs ?? 0) > batchMs && before);
  if (!after) return;
  const waitMs = isUrgent || isImportant(plan, before, after) ? batchMs : Math.max(batchMs, longMs);
  const waits =
    before && !isDue && !plan.hasLasted("endpoints", `${catalog.endpointsRevision(state.name)}`, waitMs);
  plan.endpoints = waits ? null : { ...after, applyWithinMs: waitMs };
}

/** False if no request fails without the change: it adds replicas, or removes some whose agent is only slow. */
function isImportant({ state, cluster }: Plan, before: Endpoints | undefined, after: Endpoints): boolean {
  // A rollout that checks requests must see them before the replica is stable.
  if (isInProgress(state.rollout.phase) && watchOf(state, cluster.catalog)) return true;
  const isOutdated = (slot: SlotEndpoint | null, index: number): boolean =>
    slot?.addresses.some((address) => !after.slots?.[index]?.addresses.includes(address)) ?? false;
  if (before?.slots?.some(isOutdated)) return true;
  if (!before?.replicas.length) return state.stable !== null;
  const slow = after.silent?.filter(({ machine }) => answersProbes(machine, cluster)) ?? [];
  const working = new Set([...after.replicas, ...slow].map((each) => JSON.stringify(each)));
  const fronts = ({ routes, published, bound }: Endpoints): string =>
    JSON.stringify({ routes, published, bound });
  return (
    fronts(before) !== fronts(after) || !before.replicas.every((each) => working.has(JSON.stringify(each)))
  );
}
