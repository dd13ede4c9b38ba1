/**
 * The subnet manager: how one host comes by its subnet lease and keeps it (flannel.md 3). A state machine without clock,
 * I/O or chance: the shell lists and writes the store, feeds the outcomes back and sets the one timer asked for.
 *
 *     resting -start/wake-> listing -> overwriting -> resting, held (own lease, by PublicIP: kept)
 *                           listing -> creating -> resting, held    (previous subnet if free, else a random free one; an own
 *                                                                    lease that the configuration no longer allows goes)
 *     resting, held -wake-> overwriting -> resting, held            (renewal)
 *     resting, held -own key gone-> creating -> resting, held       (taken back in place)
 *     resting, held -another host's value-> overwriting             (two hosts with one public address: said back)
 *     resting, held -time and again, or we were last-> yielded      (and then left to the other, with an alarm)
 *     resting, held -a clone of this host-> overwriting             (said back, too; who loses it leases another subnet)
 *     yielded -the other's key gone-> listing
 *     creating -> listing -> creating                               (somebody was faster with an IPv6 subnet that overlaps)
 *     creating -> overwriting                                       (or with a lease for our public IP)
 *     creating, overwriting -conflict-> listing                     (somebody was faster: look again)
 *     any -failed-> resting -wake-> listing or overwriting
 *
 * `held` outlives every activity but yielding: losing the store, or even the lease, never takes the data plane down; only
 * holding another subnet changes it. Better than flannel in five places: it does not exit when its key vanishes (3.4), never
 * takes a subnet that another host holds (3.2b), renews by compare-and-put instead of last-writer-wins, keeps a reservation a
 * reservation (3.3), and notices a second host with its address.
 */
import { assert, assertNever } from "../../base/assert.ts";
import { Instant } from "../../base/ids.ts";
import { allocate, isCompatible } from "./allocate.ts";
import { formatPrefix, overlaps, samePrefix } from "./ipv4.ts";
import { formatPrefix6, overlaps6 } from "./ipv6.ts";
import {
  formatLeaseName,
  formatLeaseValue,
  type SubnetLease,
  type Subnets,
  sameAttributes,
} from "./lease.ts";
import { cloneAlarm, duplicateAlarm, isClones, isRivals, ownLeases } from "./own-lease.ts";
import type { Removal, SubnetEffect, SubnetEvent } from "./subnet-event.ts";
import type { HeldLease, SubnetManager } from "./subnet-state.ts";

/** Life of a subnet lease in the store (flannel.md 3.1). */
export const leaseTtlSeconds = 86_400;
/** Pause before looking again after a failed list or write while no renewal is due. */
export const retryMs = 1_000;
/** Pause before a failed renewal is tried again (flannel.md 3.1). */
export const renewRetryMs = 60_000;
/** Lost races in a row after which the manager pauses instead of listing at once. */
export const racesMax = 10;

/** How long after taking over a lease that was there we are the one who came last, and yield to whoever held it. */
export const newcomerMs = 60_000;
/**
 * How often we take the lease back while that alarm stands. The other comes last again each time it is restarted, and must not have the
 * lease for that; one that does not yield gets it in the end.
 */
const answersMax = 5;
/** How long the alarm of a second host with our address stands when it is not heard of again. */
export const rivalMs = 600_000;

/** Takes one event; changes `manager` and nothing else. */
export function step(manager: SubnetManager, event: SubnetEvent): SubnetEffect[] {
  switch (event.type) {
    case "start":
      return list(manager);
    case "wake":
      return wake(manager, event.now);
    case "listed":
      return manager.activity.type === "listing" ? acquire(manager, event) : [];
    case "written":
      return written(manager, event);
    case "conflict":
      return conflict(manager, event.now);
    case "failed":
      return failed(manager, event.problem, event.now);
    case "observed":
      return observed(manager, event);
    case "set-back":
      return setBack(manager);
    default:
      return assertNever(event);
  }
}

function list(manager: SubnetManager): SubnetEffect[] {
  manager.activity = { type: "listing" };
  return [{ type: "list" }];
}

function rest(manager: SubnetManager, at: Instant | null, next: "list" | "renew"): SubnetEffect[] {
  manager.activity = { type: "resting", wakeAt: at, next };
  return [{ type: "wake", at }];
}

/** Early wakes, and those of a timer that an activity overtook, find nothing to do. */
function wake(manager: SubnetManager, now: Instant): SubnetEffect[] {
  const { activity, held } = manager;
  if (activity.type !== "resting" || activity.wakeAt === null) return [];
  if (now < activity.wakeAt) return [{ type: "wake", at: activity.wakeAt }];
  if (activity.next === "list" || !held) return list(manager);
  return overwrite(manager, held, { renewal: true });
}

/** Flannel.md 3.2, a to c. */
function acquire(manager: SubnetManager, event: SubnetEvent & { type: "listed" }): SubnetEffect[] {
  const [own = null, ...others] = ownLeases(event.leases, manager);
  // A reservation is its operator's to delete.
  const surplus = others.find(({ storeLease }) => storeLease !== 0n) ?? null;
  if (own && isCompatible(manager.config, own) && !mustMove(manager, own, event.leases))
    return overwrite(manager, own, { removes: surplus });
  return create(manager, own, event);
}

/** Whether it is the new lease that came later than one it overlaps (`created`), and still does. */
function mustMove({ misplaced }: SubnetManager, own: SubnetLease, leases: readonly SubnetLease[]): boolean {
  return own.name === misplaced && leases.some((other) => other.name !== own.name && doOverlap(other, own));
}

const roomAdvice = "enlarge Network or delete the leases of removed hosts (see agent net leases)";

/** A new lease, in place of `own` if there is one. */
function create(
  manager: SubnetManager,
  own: SubnetLease | null,
  { leases, revision, random, now }: SubnetEvent & { type: "listed" },
): SubnetEffect[] {
  const { config, previous, races } = manager;
  const others = leases.filter((lease) => lease.name !== own?.name);
  const subnets = allocate(config, others, { random, wish: own ?? previous, races });
  if (subnets) return put(manager, subnets, { removes: own, since: revision });
  const ranges = [formatPrefix(config.network), ...(config.ipv6 ? [formatPrefix6(config.ipv6.network)] : [])];
  const problem = `out of subnets: no free subnet in ${ranges.join(" or ")}; ${roomAdvice}`;
  return [{ type: "report", problem }, ...rest(manager, Instant(now + retryMs), "list")];
}

function put(
  manager: SubnetManager,
  lease: Subnets,
  { removes, since }: { removes: SubnetLease | null; since: number },
): SubnetEffect[] {
  manager.activity = { type: "creating", lease };
  const isReserved = removes?.storeLease === 0n && samePrefix(removes.subnet, lease.subnet);
  const ttlSeconds = isReserved ? null : leaseTtlSeconds;
  const value = formatLeaseValue(manager.attributes);
  return [{ type: "create", name: formatLeaseName(lease), value, ttlSeconds, removes, since }];
}

function overwrite(
  manager: SubnetManager,
  lease: HeldLease,
  { renewal = false, removes = null }: { renewal?: boolean; removes?: Removal | null } = {},
): SubnetEffect[] {
  const { name, modRevision, storeLease } = lease;
  manager.activity = { type: "overwriting", lease, renewal };
  const ttlSeconds = storeLease === 0n ? null : leaseTtlSeconds;
  const value = formatLeaseValue(manager.attributes);
  return [{ type: "overwrite", name, value, modRevision, ttlSeconds, replaces: storeLease, removes }];
}

function written(manager: SubnetManager, event: SubnetEvent & { type: "written" }): SubnetEffect[] {
  const { activity, held } = manager;
  const { modRevision, storeLease, now } = event;
  assert(activity.type === "creating" || activity.type === "overwriting", "a write is outstanding");
  const { subnet, subnet6 } = activity.lease;
  const name = activity.type === "creating" ? formatLeaseName(activity.lease) : activity.lease.name;
  const lease = { name, subnet, subnet6, modRevision, storeLease };
  if (activity.type === "creating") return created(manager, lease, event);
  if (activity.renewal) endAlarm(manager);
  if (held?.name !== name) manager.tookOverAt = now;
  return settle(manager, lease, "reused the lease for this public IP", now);
}

/**
 * The store compares names only. So of two new leases that overlap in IPv6 the later one gives way; and where a second host
 * with our address was faster, we take its lease over instead of having one each, and hear from it (`contest`).
 */
function created(
  manager: SubnetManager,
  lease: HeldLease,
  { meanwhile, now }: SubnetEvent & { type: "written" },
): SubnetEffect[] {
  const others = meanwhile.filter(({ name }) => name !== lease.name);
  const twin = others.find(({ attributes }) => attributes.publicIp === manager.attributes.publicIp);
  if (twin) return overwrite(manager, twin, { removes: lease });
  if (!others.some((other) => doOverlap(other, lease)))
    return settle(manager, lease, "leased a free subnet", now);
  manager.misplaced = lease.name;
  return list(manager);
}

function doOverlap(left: Subnets, right: Subnets): boolean {
  if (overlaps(left.subnet, right.subnet)) return true;
  return left.subnet6 !== null && right.subnet6 !== null && overlaps6(left.subnet6, right.subnet6);
}

/** The lease is ours: held until its renewal, which comes early while a rival may still be about. */
function settle(manager: SubnetManager, lease: HeldLease, reason: string, now: Instant): SubnetEffect[] {
  const { held, alarm } = manager;
  manager.held = lease;
  manager.previous = lease;
  manager.misplaced = null;
  manager.races = 0;
  const renewAt = alarm === null ? renewalOf(manager, lease, now) : Instant(now + rivalMs);
  const effects: SubnetEffect[] = [{ type: "report", problem: alarm }, ...rest(manager, renewAt, "renew")];
  return held?.name === lease.name ? effects : [{ type: "hold", subnets: lease, reason }, ...effects];
}

function renewalOf(manager: SubnetManager, { storeLease }: HeldLease, now: Instant): Instant | null {
  return storeLease === 0n ? null : Instant(now + leaseTtlSeconds * 1000 - manager.renewMarginMs);
}

function conflict(manager: SubnetManager, now: Instant): SubnetEffect[] {
  manager.races++;
  if (manager.races < racesMax) return list(manager);
  manager.races = 0;
  const problem = `failed to acquire a subnet lease after ${racesMax} consecutive conflicts with other hosts`;
  return [{ type: "report", problem }, ...rest(manager, Instant(now + retryMs), "list")];
}

/** The lease has most of an hour left when a renewal fails, so it can wait; an acquisition cannot. */
function failed(manager: SubnetManager, problem: string, now: Instant): SubnetEffect[] {
  const { activity } = manager;
  const renewal = activity.type === "overwriting" && activity.renewal;
  const pause = renewal ? renewRetryMs : retryMs;
  return [{ type: "report", problem }, ...rest(manager, Instant(now + pause), renewal ? "renew" : "list")];
}

/** Our lease may be younger than the backup, and its revision says nothing any more. What is under way finds that out by itself. */
function setBack(manager: SubnetManager): SubnetEffect[] {
  const { type } = manager.activity;
  return type === "resting" || type === "yielded" ? list(manager) : [];
}

/**
 * The key that we watch, as the store has it. Ignored while a write of our own is under way (its outcome, or the conflict,
 * says more) and when it is older than that write.
 */
function observed(manager: SubnetManager, event: SubnetEvent & { type: "observed" }): SubnetEffect[] {
  const { held, activity, attributes } = manager;
  const { lease, revision, granted, now } = event;
  const isOurAddress = lease?.attributes.publicIp === attributes.publicIp;
  if (activity.type === "yielded") return isOurAddress ? [] : list(manager);
  if (!held || activity.type !== "resting" || revision <= held.modRevision) return [];
  if (!lease) return put(manager, held, { removes: null, since: held.modRevision });
  if (!isOurAddress) return isClones(lease, attributes) ? answerClone(manager, lease, now) : list(manager);
  const { modRevision, storeLease } = lease;
  if (modRevision === held.modRevision) return [];
  if (isRivals(lease, attributes, granted)) return contest(manager, lease, now);
  manager.held = { ...held, modRevision, storeLease };
  // Not at once: somebody may be writing by hand.
  if (!sameAttributes(lease.attributes, attributes)) return rest(manager, Instant(now + retryMs), "list");
  return rest(manager, renewalOf(manager, manager.held, now), "renew");
}

/**
 * Another host with our public address took the lease. Whoever held it before says so by taking it back; whoever came
 * last hears that and yields. So the two never take turns, and both can tell.
 */
function contest(manager: SubnetManager, lease: SubnetLease, now: Instant): SubnetEffect[] {
  if (maySayBack(manager, now)) return sayBack(manager, lease, duplicateAlarm(lease, true));
  manager.held = null;
  endAlarm(manager);
  manager.activity = { type: "yielded", name: lease.name };
  return [
    { type: "report", problem: duplicateAlarm(lease, false) },
    { type: "wake", at: null },
  ];
}

/**
 * A copy of this host took the lease for its own of before its address changed. The same rule says who keeps it; the other has an
 * address of its own, and so leases another subnet.
 */
function answerClone(manager: SubnetManager, lease: SubnetLease, now: Instant): SubnetEffect[] {
  return maySayBack(manager, now) ? sayBack(manager, lease, cloneAlarm(lease)) : list(manager);
}

function maySayBack({ tookOverAt, answers }: SubnetManager, now: Instant): boolean {
  const isNewcomer = tookOverAt !== null && now < tookOverAt + newcomerMs;
  return !isNewcomer && answers < answersMax;
}

function sayBack(manager: SubnetManager, lease: SubnetLease, alarm: string): SubnetEffect[] {
  manager.alarm = alarm;
  manager.answers++;
  return [{ type: "report", problem: alarm }, ...overwrite(manager, lease)];
}

function endAlarm(manager: SubnetManager): void {
  manager.alarm = null;
  manager.answers = 0;
}
