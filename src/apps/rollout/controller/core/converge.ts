/**
 * Moves the replicas of a service one step towards its goal. Rollouts, rollbacks, scaling, drains and rebalancing all come down to
 * this: each wanted slot gets one current replica, and outgoing ones are replaced.
 *
 * The bound: a replica that may be serving is removed only if enough others are `stable` on live hosts. That is the wanted
 * number when new replicas start first, and `Parallelism` fewer when old ones stop first.
 */
import { answersProbes } from "../../../../units/core/host-state.ts";
import { dataMountsOf, keepsData, sharesVolume, writtenPathsOf } from "../../../spec/model/mounts.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { creationLimit } from "./batching.ts";
import { isSilentMember, mayStopNow, primaryLast, removeInTurn } from "./members/member-stops.ts";
import { memberId } from "./members/replica-set.ts";
import { eligibleHosts, hasRoom, type Replica } from "./observe.ts";
import { moveFailing } from "./placement/moves.ts";
import { originalOf } from "./placement/spares.ts";
import type { Plan } from "./plan.ts";
import type { Target, Version } from "./records.ts";
import { launchOnData, positionOf } from "./slots/controller.ts";
import { awaitsHandover } from "./slots/handover.ts";
import { hostOfSlot, isTiedInVain, replacesImageData } from "./slots/image-data.ts";
import { slotsUpTo } from "./slots/placement.ts";
import { misplacedVolumes } from "./standby/standby.ts";
import { forbidsOverlap, isLeasedOn, runsAlone, stopsFirst } from "./template.ts";
import { isHeldFor } from "./traffic/hold.ts";
import { mayStillRun } from "./traffic/traffic.ts";
import { lowestFree } from "./volume-records.ts";

/** An outgoing replica that has been starting for this long does not count as possibly serving. */
const stuckMs = 30_000;
/** How often a replica that cannot leave its draining host is looked at. */
const roomCheckMs = 3000;
/** The engine may choose the same unsuitable host again, so a replica that cannot start there is not replaced at once. */
const refusalMs = 1000;

export interface Progress {
  /** The replicas of the goal's version that count towards `wanted`. */
  readonly current: readonly Replica[];
  readonly wanted: number;
  /** Replicas of other versions exist. */
  readonly hasOutdated: boolean;
}

interface Step {
  readonly plan: Plan;
  readonly version: Version;
  readonly wanted: number;
  /** With Replicas=all, the machines that should each have one. */
  readonly hosts: readonly string[] | null;
  /** The wanted slots, each with its host if that is fixed. */
  readonly slots: ReadonlyMap<number, string | undefined>;
  readonly hasData: boolean;
  current: Replica[];
  /** With the reason for replacing each. */
  readonly outgoing: Map<Replica, string>;
}

export function converge(plan: Plan, goal: Target, version: Version): Progress {
  const hosts = goal.replicas === "all" ? eligibleHosts(version, plan.cluster) : null;
  const wanted = hosts?.length ?? (goal.replicas as number);
  const slots = hosts
    ? slotsOfHosts(plan, version, hosts)
    : new Map(slotsUpTo(wanted).map((slot) => [slot, hostOfSlot(version.spec, slot, plan.placement)]));
  const hasData = keepsData(version.spec);
  const step: Step = { plan, version, wanted, hosts, slots, hasData, current: [], outgoing: new Map() };
  for (const replica of plan.replicas) if (!originalOf(replica, plan.replicas)) classify(step, replica);
  leaveDrainingHosts(step);
  removeSurplus(step);
  const hasOutdated = plan.replicas.some((replica) => replica.version !== goal.version);
  const { catalog } = plan.cluster;
  // A host port does not forbid starting first on another host.
  const isMoving = !hasOutdated && step.outgoing.size > 0 && hosts === null;
  const cannotOverlap = isMoving
    ? forbidsOverlap(version.spec, catalog.registry.defaultLost) || runsAlone(version.spec, catalog)
    : stopsFirst(version, catalog) || holdsOldVolume(step);
  const stopFirst =
    cannotOverlap || (step.outgoing.size > 0 && replacesImageData(version.spec, plan.cluster.catalog));
  removeOutgoing(step, stopFirst);
  createMissing(step, stopFirst);
  if (hasData) tieToVolumes(step);
  else if (plan.isEmpty) moveFailing(plan, version, step.current, step.outgoing.size > 0);
  const ignored = ignoredSlots(step);
  const current = step.current.filter(({ slot }) => !ignored.includes(slot));
  return { current, wanted: wanted - ignored.length, hasOutdated };
}

/** The slots that a rollout does not wait for. */
function ignoredSlots({ plan: { state }, slots }: Step): number[] {
  const { name, drained, rollout } = state;
  return [...slots.keys()].filter(
    (slot) => drained?.[slot] || rollout.skipped?.includes(memberId(name, slot)),
  );
}

/** With Replicas=all, a host keeps the slot of its replica or of its data. */
function slotsOfHosts(
  { replicas, volumes, state }: Plan,
  { version, spec }: Version,
  hosts: readonly string[],
): Map<number, string> {
  const claims = [
    ...replicas
      .filter((replica) => replica.version === version)
      .map(({ slot, pin }) => ({ slot, machine: pin })),
    ...dataMountsOf(spec).flatMap((mount) => volumes.instances(mount)),
    ...replicas,
    ...(state.imageData ?? []),
  ];
  const [slots, open] = [new Map<number, string>(), new Set(hosts)];
  for (const { slot, machine } of claims)
    if (!slots.has(slot) && open.delete(machine!)) slots.set(slot, machine!);
  for (const machine of open)
    slots.set(lowestFree([...slots.keys(), ...claims.map(({ slot }) => slot)]), machine);
  return slots;
}

function classify(step: Step, replica: Replica): void {
  const { plan, version, hosts, outgoing } = step;
  const { name, unit, pin } = replica;
  const isCurrent = replica.version === version.version;
  const awaitsLaunch = isCurrent && unit.desired === "loaded" && step.hasData;
  if (unit.desired !== "launched" && !awaitsLaunch && !replica.isCompleted)
    plan.remove(replica, "its unit is not launched");
  else if (!isCurrent) outgoing.set(replica, `replaced by version ${version.version}`);
  else if (hosts) {
    if (step.slots.get(replica.slot) === pin) step.current.push(replica);
    else if (!outlastsEligibility(replica, plan)) plan.remove(replica, "the host is no longer eligible");
  } else if (isAwayFromData(step, replica)) plan.remove(replica, "its data is on another host");
  else if (isTiedInVain(replica, version.spec, plan)) plan.remove(replica, "its host is gone");
  else if (hasOutdatedFence(step, replica)) outgoing.set(replica, "its standby has changed");
  else if (plan.state.evicted.includes(name)) outgoing.set(replica, "rebalancing");
  else step.current.push(replica);
}

/** With Replicas=all, a replica has no replacement. Like a global unit, it keeps running on a draining host, and on one without an agent. */
function outlastsEligibility(replica: Replica, plan: Plan): boolean {
  if (replica.condition !== "gone") return replica.draining;
  return mayStillRun(replica, plan) && answersProbes(replica.machine!, plan.cluster);
}

/** Versions with and without a standby can share units. If no move of the volumes is left to replace a replica, it gets its Lost= and its lease here. */
function hasOutdatedFence(
  { plan, version: { spec } }: Step,
  { unit, machine, condition, isCompleted }: Replica,
): boolean {
  const hasRightLost = (unit.requirements.lost === "stop") === (spec.standby?.failover === "automatic");
  const { catalog } = plan.cluster;
  const { leased = false } = unit.requirements.replica!;
  // The empty pool has got another host, so the replica would stay frozen.
  if (leased && condition === "live" && catalog.standby(projectOf(spec.name))?.primary !== machine)
    return !isCompleted;
  // A unit gets its lease when it is launched.
  const hasRightLease = unit.desired !== "launched" || leased === isLeasedOn(machine, spec, catalog);
  if (hasRightLost && hasRightLease) return false;
  const hadStandby = keepsData(spec) && plan.state.versions.some((each) => plan.version(each)?.spec.standby);
  return (
    hadStandby &&
    condition === "live" &&
    !isCompleted &&
    misplacedVolumes(projectOf(spec.name), plan.cluster).length === 0
  );
}

function isAwayFromData({ slots, hasData }: Step, { slot, pin, machine, isCompleted }: Replica): boolean {
  return hasData && !isCompleted && slots.get(slot)?.startsWith(machine ?? pin ?? "-") === false;
}

/** A replica stays on its draining host unless a replacement has been placed, or could be. */
function leaveDrainingHosts(step: Step): void {
  const { plan, version, current, outgoing } = step;
  const movable = current.filter(
    ({ draining, pin, report }) => draining && pin === null && report?.health !== "succeeded",
  );
  if (movable.length === 0 || step.hasData) return;
  const isReplaced = ({ slot }: Replica): boolean =>
    current.some((other) => other.slot === slot && other.machine !== null && !other.draining);
  const leaving = hasRoom(version, plan.cluster) ? movable : movable.filter(isReplaced);
  for (const replica of leaving) outgoing.set(replica, "the host is draining");
  step.current = current.filter((replica) => !outgoing.has(replica));
  if (leaving.length < movable.length) plan.wakeIn(roomCheckMs);
}

/** The old version may have the volume although the new one does not. */
function holdsOldVolume({ plan, outgoing }: Step): boolean {
  return [...outgoing.keys()].some((replica) => {
    const old = plan.version(replica.version);
    return old !== undefined && (keepsData(old.spec) || writtenPathsOf(old.spec).length > 0);
  });
}

const worth = {
  pending: 0,
  draining: 0,
  unhealthy: 1,
  failed: 1,
  succeeded: 1,
  starting: 2,
  unknown: 3,
  healthy: 4,
  stable: 5,
};

/** The least healthy replica, then the one with the most siblings on its host and in its zone, then the one in the last slot, then the newest. */
function mostExpendable(replicas: readonly Replica[], crowding: (replica: Replica) => number): Replica {
  return replicas.reduce((a, b) =>
    (worth[a.health] - worth[b.health] || crowding(b) - crowding(a) || b.slot - a.slot) < 0 ? a : b,
  );
}

function crowdingAmong(replicas: readonly Replica[], { plan, version }: Step): (replica: Replica) => number {
  const { spread } = version.spec;
  const { table, catalog } = plan.cluster;
  const zoneOf = ({ machine }: Replica): string | undefined => {
    const known = spread === null ? undefined : table.machines.get(machine ?? "")?.report.machine;
    return known && catalog.registry.metadataOf(known)[spread!];
  };
  const [onHost, inZone] = [Map.groupBy(replicas, ({ machine }) => machine), Map.groupBy(replicas, zoneOf)];
  return (replica) =>
    (replica.draining ? 2 ** 30 : 0) +
    (inZone.get(zoneOf(replica))?.length ?? 0) * 2 ** 12 +
    (onHost.get(replica.machine)?.length ?? 0);
}

/** Leaves the healthiest replica in each wanted slot. One in a later slot serves on while a wanted one is placed but not stable. */
function removeSurplus(step: Step): void {
  const { plan, slots, hasData } = step;
  const surplus = step.current.filter(({ slot }) => !slots.has(slot));
  const bySlot = Map.groupBy(
    step.current.filter(({ slot }) => slots.has(slot)),
    ({ slot }) => slot,
  );
  for (const [slot, replicas] of bySlot)
    while (replicas.length > 1) {
      const replica = mostExpendable(replicas, crowdingAmong(step.current, step));
      plan.remove(replica, `slot ${slot} has another replica`);
      replicas.splice(replicas.indexOf(replica), 1);
    }
  step.current = [...bySlot.values()].flat();
  if (step.version.spec.primary && step.wanted > 0) {
    removeInTurn(plan, step.version, surplus, `scaling to ${step.wanted}`);
    return;
  }
  const needsRoom = step.current.some(
    ({ name, machine }) => machine === null && plan.hasLasted(name, "pending", roomCheckMs),
  );
  const lacking = hasData || needsRoom ? 0 : step.wanted - step.current.filter(isStable).length;
  const serving = surplus
    .filter(({ health }) => worth[health] >= worth.unknown)
    .sort((a, b) => worth[b.health] - worth[a.health])
    .slice(0, lacking);
  for (const replica of surplus)
    if (!serving.includes(replica)) plan.remove(replica, `scaling to ${step.wanted}`);
}

const isStable = ({ health }: Replica): boolean => health === "stable";

/** A deploy that also lowers the number of replicas keeps the old number until the new version has proven itself. */
function sizeOf({ plan, version, wanted, current, outgoing, slots, hosts, hasData }: Step): number {
  const isProven = current.length >= wanted && current.every(isStable);
  if (plan.state.rollout.phase !== "rolling" || hosts || hasData || version.spec.primary || isProven)
    return wanted;
  return wanted + [...outgoing.keys()].filter(({ slot }) => !slots.has(slot)).length;
}

function removeOutgoing(step: Step, stopFirst: boolean): void {
  const { plan, version, outgoing } = step;
  const remove = (replica: Replica): boolean =>
    plan.remove(replica, outgoing.get(replica)!) && outgoing.delete(replica);
  for (const replica of [...outgoing.keys()])
    if (isNotServing(replica, plan) || blocksOtherSlot(step, replica)) remove(replica);
  const floor = Math.max(
    0,
    sizeOf(step) - ignoredSlots(step).length - (stopFirst ? version.spec.rollout.parallelism : 0),
  );
  while (outgoing.size > 0) {
    const all = [...step.current, ...outgoing.keys()];
    const candidates = nextToLeave(step, stopFirst);
    if (candidates.length === 0) return;
    const replica = mostExpendable(candidates, crowdingAmong(all, step));
    const stableOthers = all.filter((other) => other !== replica && isStable(other)).length;
    const skipped = replica.version === version.version ? [] : plan.state.rollout.skipped;
    if (stableOthers < floor || !mayStopNow(plan, replica, skipped)) return;
    if (!isHeldFor(plan, [replica]) || !remove(replica)) return;
  }
}

/** When a shared volume becomes per-replica, or a slot changes hosts, a new replica cannot start until this one has left its host. */
function blocksOtherSlot(
  { plan, version, slots, current }: Step,
  { slot, machine, version: number }: Replica,
): boolean {
  const old = plan.version(number)?.spec;
  if (!old || !keepsData(old) || sharesVolume(version.spec)) return false;
  return current.some(
    (other) => other.slot !== slot && slots.get(other.slot) === machine && !isStable(other),
  );
}

/** The outgoing replicas whose slot no longer needs them. With stop-first, the others follow. */
function nextToLeave(step: Step, stopFirst: boolean): readonly Replica[] {
  const { plan, slots, current, outgoing } = step;
  if (plan.cluster.catalog.endpoints(plan.state.name)?.primaryOnly)
    return plan.hasStopping ? [] : primaryLast(plan, [...outgoing.keys()]);
  const replaced = new Set(current.filter(isStable).map(({ slot }) => slot));
  const mayShrink = sizeOf(step) === step.wanted;
  const isUnwanted = ({ slot }: Replica): boolean => (slots.has(slot) ? replaced.has(slot) : mayShrink);
  const unwanted = [...outgoing.keys()].filter(isUnwanted);
  return unwanted.length > 0 || !stopFirst
    ? unwanted
    : [...outgoing.keys()].filter(({ slot }) => slots.has(slot));
}

function isNotServing(replica: Replica, plan: Plan): boolean {
  const { name, health, condition } = replica;
  if (isSilentMember(plan, replica)) return false;
  if (condition === "gone" || worth[health] < worth.starting) return true;
  return health === "starting" && plan.hasLasted(name, health, stuckMs);
}

function createMissing(step: Step, stopFirst: boolean): void {
  const { plan, version, wanted, slots, current, outgoing } = step;
  if (stopFirst && plan.hasStopping) return;
  if (current.length === wanted || awaitsHandover(plan, version)) return;
  const filled = new Set(current.map(({ slot }) => slot));
  const leaving = new Map([...outgoing.keys()].map((replica) => [replica.slot, replica]));
  const open = [...slots.keys()].filter((slot) => !filled.has(slot) && !plan.state.drained?.[slot]);
  const vacant = open.filter((slot) => !leaving.has(slot));
  const crowding = crowdingAmong([...current, ...outgoing.keys()], step);
  const occupied = open
    .flatMap((slot) => leaving.get(slot) ?? [])
    .sort((a, b) => worth[a.health] - worth[b.health] || crowding(b) - crowding(a));
  const surge = version.spec.rollout.parallelism - current.filter((replica) => !isStable(replica)).length;
  const replacing = stopFirst ? [] : occupied.slice(0, Math.max(0, surge - vacant.length));
  const [replaced] = outgoing.values();
  const reason = replaced?.startsWith("replaced") ? "rollout" : (replaced ?? `the service needs ${wanted}`);
  // One replica chooses the host of a new shared volume, and the others follow.
  const limit =
    sharesVolume(version.spec) && !slots.get(1)
      ? Number(current.length === 0)
      : creationLimit(plan, current, wanted);
  for (const slot of [...vacant, ...replacing.map((replica) => replica.slot)].slice(0, limit)) {
    const position = positionOf(plan, version, slot, slots.get(slot));
    if (position && !plan.create(version, position, reason)) return;
  }
}

/** A replica starts only once its unit names its machine, so it cannot be moved away from data that it wrote. */
function tieToVolumes({ plan, version, current, slots }: Step): void {
  for (const replica of current) {
    const { name, slot, machine, condition, unit, isCompleted } = replica;
    if (unit.desired !== "loaded" || isCompleted || plan.isFull) continue;
    if (condition === "live" && launchOnData(plan, replica, version)) continue;
    // A replacement would get the same host, and would restart the deadline of a rollout.
    if (condition === "live" && slots.get(slot) === machine) continue;
    if (condition === "gone" || (condition === "live" && plan.hasLasted(name, "refused", refusalMs)))
      plan.remove(replica, "its host cannot hold the volume");
  }
}
