/** What the subnet manager (subnet-manager.ts) knows and is about. */
import type { Instant, LeaseId } from "../../base/ids.ts";
import type { Subnets } from "./lease.ts";
import type { Identity } from "./own-lease.ts";

/** The lease that this host counts as its own. `modRevision` is the last write of ours, or the one that we took over. */
export interface HeldLease extends Subnets {
  readonly name: string;
  readonly modRevision: number;
  /** 0n for a reservation: never renewed, always written back without a lease. */
  readonly storeLease: LeaseId;
}

type Activity =
  | { readonly type: "resting"; readonly wakeAt: Instant | null; readonly next: "list" | "renew" }
  | { readonly type: "listing" }
  | { readonly type: "creating"; readonly lease: Subnets }
  | { readonly type: "overwriting"; readonly lease: HeldLease; readonly renewal: boolean }
  /** The lease of that name is left to another host with our public address. */
  | { readonly type: "yielded"; readonly name: string };

/** State of the manager. Only `step` changes it. */
export interface SubnetManager extends Identity {
  readonly renewMarginMs: number;
  /** The subnets of an earlier run or of a lost lease: preferred while they are free. */
  previous: Subnets | null;
  held: HeldLease | null;
  /** Name of a new lease that overlaps an earlier one, until there is another in its place. */
  misplaced: string | null;
  activity: Activity;
  /** Conflicts since the last success. */
  races: number;
  /** When we took over a lease that was there, if we did: our own of an earlier run, or a living host's. */
  tookOverAt: Instant | null;
  /** The alarm of a second host with our public address, after we took the lease back from it. */
  alarm: string | null;
  /** How often we took it back since the alarm began. */
  answers: number;
}

/** A manager that has not begun; feed it `start`. */
export function newSubnetManager(options: Identity & Pick<SubnetManager, "renewMarginMs">): SubnetManager {
  const activity: Activity = { type: "resting", wakeAt: null, next: "list" };
  const alarm = { alarm: null, answers: 0 };
  return { ...options, held: null, misplaced: null, activity, races: 0, tookOverAt: null, ...alarm };
}

/** The lease whose changes the manager wants to be told of (`observed`), if any. */
export function watchedName({ held, activity }: SubnetManager): string | null {
  return activity.type === "yielded" ? activity.name : (held?.name ?? null);
}
