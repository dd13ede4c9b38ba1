/**
 * How a snapshot file travels, seen from both ends: the leader offers a certain file, the receiver says from which byte it wants
 * it, pieces follow. What it has it keeps when the connection breaks; offered the same file again, it goes on from there.
 */
import type { SnapshotMeta } from "../raft/entry.ts";

/** Which file: the state it stands for, its size and its checksum. Two offers that are equal are of the same bytes. */
export interface SnapshotOffer {
  readonly meta: SnapshotMeta;
  readonly bytes: number;
  /** Null for a bare stream of rows in place of a file. It cannot be resumed, and `bytes` is only an estimate. */
  readonly checksum: number | null;
}

/** The leader's side: a file that can be read from any byte, by many receivers at once. */
export interface SnapshotSource {
  readonly offer: SnapshotOffer;
  /** All bytes from `offset` on. Returned early when the receiver is gone. */
  read(offset: number): AsyncIterable<Uint8Array>;
}

/** The receiver's side of one connection. */
export interface SnapshotDelivery {
  /** Asks for the bytes from `offset` on; once. Throws when the connection breaks, or brings nothing for too long. */
  from(offset: number): AsyncIterable<Uint8Array>;
  /** Tells the sender that the receiver is at work: its patience begins anew. */
  progress(): void;
}

/** No byte taken, and no word of progress, for so long: the other side counts as stuck. However long the whole takes. */
export const stallMs = 60_000;
