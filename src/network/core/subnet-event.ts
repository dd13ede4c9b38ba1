/** What the subnet manager (subnet-manager.ts) is told, and what it wants done. */
import type { Instant, LeaseId } from "../../base/ids.ts";
import type { SubnetLease, Subnets } from "./lease.ts";

export type SubnetEvent = { readonly now: Instant } & (
  | { readonly type: "start" }
  | { readonly type: "wake" }
  /** All leases at that revision of the store, in the order of their keys, and a number uniform below 2^32. */
  | {
      readonly type: "listed";
      readonly leases: readonly SubnetLease[];
      readonly revision: number;
      readonly random: number;
    }
  /** A create or overwrite happened. `meanwhile`: what others had written since the revision that a create names. */
  | {
      readonly type: "written";
      readonly modRevision: number;
      readonly storeLease: LeaseId;
      readonly meanwhile: readonly SubnetLease[];
    }
  /** The key was not as the write expected it; nothing changed. */
  | { readonly type: "conflict" }
  /** The store did not answer, or refused; a write may or may not have happened. */
  | { readonly type: "failed"; readonly problem: string }
  /**
   * What the store says at `revision` of the key that we watch (`watchedName`): another value, or null for deleted or
   * expired. `granted`: its store lease was granted by this process.
   */
  | {
      readonly type: "observed";
      readonly lease: SubnetLease | null;
      readonly revision: number;
      readonly granted: boolean;
    }
  /** The store is at an earlier revision than it was: it was restored from a backup. */
  | { readonly type: "set-back" }
);

/** Another lease of our own, whose place a write takes: it goes in the same step, if it is still at its revision. */
export type Removal = Pick<SubnetLease, "name" | "modRevision" | "storeLease">;

/** `list`, `create` and `overwrite` are each answered by one event; there is never more than one outstanding. */
export type SubnetEffect =
  | { readonly type: "list" }
  /** Put if nobody has the IPv4 subnet of that name. Answer: written, conflict or failed. */
  | {
      readonly type: "create";
      readonly name: string;
      readonly value: string;
      /** Null: without a store lease, since it takes the place of a reservation. */
      readonly ttlSeconds: number | null;
      readonly removes: Removal | null;
      /** The revision of the store that the choice was made at. */
      readonly since: number;
    }
  /** Put if the key is still at `modRevision`; with a new store lease, or with none for a reservation. */
  | {
      readonly type: "overwrite";
      readonly name: string;
      readonly value: string;
      readonly modRevision: number;
      readonly ttlSeconds: number | null;
      /** The store lease that the key leaves; revoked by the shell once the write happened, if it is the shell's own. */
      readonly replaces: LeaseId;
      readonly removes: Removal | null;
    }
  /** From now on these are our subnets. */
  | { readonly type: "hold"; readonly subnets: Subnets; readonly reason: string }
  /** For the status: why there is no lease, or what is wrong about it; null when all is well. */
  | { readonly type: "report"; readonly problem: string | null }
  /** Feed `wake` at this instant; replaces the earlier one, null takes it back. */
  | { readonly type: "wake"; readonly at: Instant | null };
