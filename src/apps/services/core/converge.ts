/**
 * Moves the replicas of a service one step towards its goal. Rollouts, rollbacks, scaling, drains and rebalancing all come down to
 * this: a replica is either current or outgoing, and outgoing ones are replaced.
 *
 * The bound: a replica that may be serving is removed only if enough others are `stable` on live hosts. That is the wanted
 * number when new replicas start first, and `Parallelism` fewer when old ones stop first.
 */
import { keepsData, sharesVolume, writtenPathsOf } from "../../spec/mounts.ts";
import { avoidedHosts, moveFailing } from "./moves.ts";
import { eligibleHosts, hasRoom, type Replica } from "./observe.ts";
import type { Plan } from "./plan.ts";
import type { Target, Version } from "./records.ts";
import { originalOf } from "./spares.ts";
import { constraintsOf, forbidsOverlap, stopsFirst } from "./template.ts";
import { heldHosts, placeVolumes } from "./volume-hosts.ts";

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
  /** With data, the host of each replica, as far as it has one yet. */
  readonly homes: readonly string[] | null;
  current: Replica[];
  /** With the reason for replacing each. */
  readonly outgoing: Map<Replica, string>;
}

export function converge(plan: Plan, goal: Target, version: Version): Progress {
  const hosts = goal.replicas === "all" ? eligibleHosts(version, plan.cluster) : null;
  const wanted = hosts?.length ?? (goal.replicas as number);
  const homes = keepsData(version.spec) && !hosts ? homesFor(plan, version, wanted) : null;
  const step: Step = { plan, version, wanted, hosts, homes, current: [], outgoing: new Map() };
  for (const replica of plan.replicas) if (!originalOf(replica, plan.replicas)) classify(step, replica);
  leaveDrainingHosts(step);
  removeSurplus(step);
  const hasOutdated = plan.replicas.some((replica) => replica.version !== goal.version);
  const { defaultLost } = plan.cluster.catalog.registry;
  // A host port does not forbid starting first on another host.
  const isMoving = !hasOutdated && step.outgoing.size > 0 && hosts === null;
  const stopFirst = isMoving
    ? forbidsOverlap(version.spec, defaultLost)
    : stopsFirst(version, defaultLost) || holdsOldVolume(step);
  removeOutgoing(step, stopFirst);
  createMissing(step, stopFirst);
  if (keepsData(version.spec)) tieToVolumes(step);
  else if (plan.isEmpty) moveFailing(plan, version, step.current, step.outgoing.size > 0);
  return { current: step.current, wanted, hasOutdated };
}

function homesFor({ state: { homes } }: Plan, { spec }: Version, wanted: number): readonly string[] {
  return sharesVolume(spec) && homes[0] ? Array<string>(wanted).fill(homes[0]) : homes.slice(0, wanted);
}

function classify(step: Step, replica: Replica): void {
  const { plan, version, hosts, outgoing } = step;
  const { name, unit, pin, draining } = replica;
  const isCurrent = replica.version === version.version;
  const awaitsLaunch = isCurrent && unit.desired === "loaded" && keepsData(version.spec);
  if (unit.desired !== "launched" && !awaitsLaunch) plan.remove(replica, "its unit is not launched");
  else if (!isCurrent) outgoing.set(replica, `replaced by version ${version.version}`);
  else if (hosts) {
    if (hosts.includes(pin!)) step.current.push(replica);
    // Like a global unit, it keeps running on a draining host.
    else if (!draining || replica.condition === "gone")
      plan.remove(replica, "the host is no longer eligible");
  } else if (isAwayFromData(step, replica))
    plan.remove(
      replica,
      plan.state.homes.includes(pin!) ? `scaling to ${step.wanted}` : "its data is on another host",
    );
  else if (plan.state.evicted.includes(name)) outgoing.set(replica, "rebalancing");
  else step.current.push(replica);
}

/** A replica that has not been launched yet is left to `tieToVolumes`. */
function isAwayFromData({ homes }: Step, { unit, pin, machine }: Replica): boolean {
  if (homes === null || (unit.desired === "loaded" && pin === null)) return false;
  return (
    homes.length > 0 &&
    !homes.some((id) => id.startsWith(machine ?? pin ?? "-")) &&
    unit.desired === "launched"
  );
}

/** A replica stays on its draining host unless a replacement has been placed, or could be. */
function leaveDrainingHosts(step: Step): void {
  const { plan, version, wanted, current, outgoing } = step;
  const movable = current.filter(
    ({ draining, pin, machine }) => draining && pin === null && machine !== null,
  );
  if (movable.length === 0 || step.homes) return;
  const replaced = Math.max(0, current.filter(({ machine }) => machine !== null).length - wanted);
  const leaving = hasRoom(version, plan.cluster) ? movable : movable.slice(0, replaced);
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

/** The least healthy replica, then the one with the most siblings on its host and in its zone, then the newest. */
function mostExpendable(replicas: readonly Replica[], crowding: (replica: Replica) => number): Replica {
  return replicas.reduce((a, b) =>
    (worth[a.health] - worth[b.health] || crowding(b) - crowding(a)) < 0 ? a : b,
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

/** What is left is the healthiest `wanted` replicas, but one whose host is silent may be healthier than it looks. */
function removeSurplus(step: Step): void {
  while (step.current.length > step.wanted) {
    const unstarted =
      step.homes && step.current.findLast(({ machine, pin }) => !step.homes!.includes(pin ?? machine!));
    const replica = unstarted ?? mostExpendable(step.current, crowdingAmong(step.current, step));
    if (!step.plan.remove(replica, `scaling to ${step.wanted}`)) return;
    step.current = step.current.filter((other) => other !== replica);
  }
}

const isStable = ({ health }: Replica): boolean => health === "stable";

/** A deploy that also lowers the number of replicas keeps the old number until the new version has proven itself. */
function sizeOf({ plan, wanted, current, hosts, homes }: Step): number {
  const before = plan.state.stable?.replicas;
  const isProven = current.length >= wanted && current.every(isStable);
  const isShrinking =
    plan.state.rollout.phase === "rolling" && typeof before === "number" && !hosts && !homes;
  return isShrinking && !isProven ? Math.max(wanted, before) : wanted;
}

function removeOutgoing(step: Step, stopFirst: boolean): void {
  const { plan, version, outgoing } = step;
  const remove = (replica: Replica): boolean =>
    plan.remove(replica, outgoing.get(replica)!) && outgoing.delete(replica);
  for (const replica of [...outgoing.keys()]) if (isNotServing(replica, plan)) remove(replica);
  const floor = Math.max(0, sizeOf(step) - (stopFirst ? version.spec.rollout.parallelism : 0));
  while (outgoing.size > 0) {
    const all = [...step.current, ...outgoing.keys()];
    const replica = mostExpendable([...outgoing.keys()], crowdingAmong(all, step));
    const stableOthers = all.filter((other) => other !== replica && isStable(other)).length;
    if (stableOthers < floor || !remove(replica)) return;
  }
}

function isNotServing({ name, health, condition }: Replica, plan: Plan): boolean {
  if (condition === "gone" || worth[health] < worth.starting) return true;
  return health === "starting" && plan.hasLasted(name, health, stuckMs);
}

function createMissing(step: Step, stopFirst: boolean): void {
  const { plan, version, wanted, current, outgoing } = step;
  if (stopFirst && plan.hasStopping) return;
  const vacant = sizeOf(step) - current.length - outgoing.size;
  const surge = version.spec.rollout.parallelism - current.filter((replica) => !isStable(replica)).length;
  const count = Math.min(wanted - current.length, stopFirst ? vacant : Math.max(vacant, surge));
  if (count <= 0) return;
  const occupied = new Set([...outgoing.keys()].map(({ pin, machine }) => pin ?? machine));
  const isShared = sharesVolume(version.spec);
  const open = openHosts(step.hosts ?? step.homes ?? [], current);
  const held = heldHosts(plan, version.spec);
  const usable = open.filter((id) => !held.includes(id));
  const [free, later] = [usable.filter((id) => !occupied.has(id)), usable.filter((id) => occupied.has(id))];
  const pins = stopFirst && !isShared ? free : [...free, ...later];
  // Replicas without a fixed host are created only beyond the hosts that are still to be freed. The first one places a shared volume.
  const limit = pins.length + Math.max(0, (isShared ? 1 : wanted) - current.length - open.length);
  const [replaced] = outgoing.values();
  const reason = replaced?.startsWith("replaced") ? "rollout" : (replaced ?? `the service needs ${wanted}`);
  for (let i = 0; i < Math.min(count, limit); i++)
    plan.create(version, { machine: pins[i], avoid: avoidedHosts(plan.state) }, reason);
}

/** Each replica takes one entry of `hosts`. */
function openHosts(hosts: readonly string[], replicas: readonly Replica[]): string[] {
  const open = [...hosts];
  for (const { pin, machine, unit } of replicas) {
    const index = open.indexOf((unit.desired === "launched" ? (machine ?? pin) : pin) ?? "");
    if (index >= 0) open.splice(index, 1);
  }
  return open;
}

/** A replica starts only once its unit names its machine, so it cannot be moved away from data that it wrote. */
function tieToVolumes({ plan, version, current, wanted, hosts }: Step): void {
  const started = current.filter(({ unit }) => unit.desired === "launched");
  for (const replica of current) {
    const { machine, condition, unit, pin } = replica;
    if (unit.desired !== "loaded" || plan.isFull) continue;
    const homes = hosts ?? homesFor(plan, version, wanted);
    const open = openHosts(homes, started);
    const isNewHost = homes.length < wanted && !plan.state.homes.includes(machine!);
    if (machine === null) {
      // Its host was chosen before a task or a service that shares the volume changed the list.
      if (homes.length === wanted && !open.some((id) => id.startsWith(pin ?? "-")))
        plan.remove(replica, "its data is on another host");
      // The scheduler may give that host to a replica without a fixed one. The replacement is then free to go elsewhere.
      else if (homes.includes(pin!) && !open.includes(pin!) && constraintsOf(version.spec).machineId === null)
        plan.remove(replica, "another replica has started on its host");
      continue;
    }
    const canHold = (open.includes(machine) || isNewHost) && !heldHosts(plan, version.spec).includes(machine);
    if (condition === "live" && canHold && placeVolumes(plan, version, machine)) {
      plan.launch(replica, version);
      started.push({ ...replica, pin: machine });
    } else if (
      condition === "gone" ||
      (condition === "live" && plan.hasLasted(replica.name, "refused", refusalMs))
    ) {
      plan.remove(replica, "its host cannot hold the volume");
      plan.set({ avoid: machine });
    }
  }
}
