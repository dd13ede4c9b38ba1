/**
 * Where the members of a run live, and what can be done to them there. Two implementations: hosts of the lab (lab-site.ts)
 * and bare processes on loopback (process-site.ts). Slots are numbered from 0; the last is the spare.
 */
import type { FaultKind } from "./plan.ts";

/** How a member is to be started: what its flags --initial-cluster and --initial-cluster-state say. */
export interface Birth {
  readonly initialCluster: string;
  readonly state: "new" | "existing";
}

/** What a fault has begun; calling it ends the fault. */
export type Undo = () => Promise<void>;

/** Frames that the network loses: from one slot to another, or to or from the port of the clients. */
export interface Losses {
  readonly from: number | "clients";
  readonly to: number | "clients";
}

/** What runs beside the keys, and is judged beside them. */
export interface Companions {
  judge(): Promise<{ readonly problems: readonly string[]; readonly judged: string }>;
}

export interface Site extends AsyncDisposable {
  readonly can: ReadonlySet<FaultKind>;
  /** Slots, with the spare. */
  readonly slots: number;
  name(slot: number): string;
  peerUrl(slot: number): string;
  clientUrl(slot: number): string;

  /** Starts the slot's member; from now on it is started again whenever its process ends. Does not wait for it. */
  start(slot: number, birth: Birth): Promise<void>;
  /** Ends the member's process in good order, or by force if it does not go; it stays down. */
  stop(slot: number): Promise<void>;
  /** Empties the data directory of a stopped member. */
  wipe(slot: number): Promise<void>;

  /** SIGKILL to all of these at one moment. They come back when the undo is called. */
  kill(slots: readonly number[]): Promise<Undo>;
  /** The whole host goes, and comes back. */
  power(slot: number): Promise<Undo>;
  /** SIGSTOP, then SIGCONT to the same process. */
  pause(slot: number): Promise<Undo>;
  /** The member goes on with an executable of another version; its process ends by SIGTERM. */
  upgrade(slot: number): Promise<void>;
  /** Moves the wall clock of the member's process; its restart sets it right. */
  clock(slot: number, stepSeconds: number): Promise<Undo>;

  /** Loses `percent` of the frames of these ways. */
  lose(ways: readonly Losses[], percent: number): Promise<Undo>;
  cable(slot: number): Promise<Undo>;
  /** The faults of the lane `relay`, on a site that has peer relays. */
  delay?(delayMs: number): Undo;
  drop?(slot: number): Undo;

  /** No byte of room is left where its data are. */
  diskFull(slot: number): Promise<Undo>;
  /** Every write stands still. */
  diskStall(slot: number): Promise<Undo>;
  /** Every write takes up to so long. */
  diskSlow(slot: number, syncMs: number): Promise<Undo>;

  /** Starts what else is to run while the faults come; the members serve by then. */
  readonly accompany?: () => Promise<Companions>;

  /** Keeps logs and data directories of all members in `directory`, for whoever looks at a failure. */
  keep(directory: string): Promise<void>;
}
