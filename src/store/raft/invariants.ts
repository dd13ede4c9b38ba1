/** The invariants that every step asserts. The simulation checks more (test/support/raft-invariants.ts). */
import { assert } from "../../base/assert.ts";
import type { Raft } from "./raft.ts";

/** Constant time, asserted by every step: the order base <= applied <= issued <= commit <= last, and who leads. */
export function assertCheap(raft: Raft): void {
  const { log } = raft;
  assert(log.base.index <= raft.applied, "the log must start at or before the applied index");
  assert(raft.applied <= raft.applyIssued, "only entries delivered to the state machine may be applied");
  assert(raft.applyIssued <= raft.commit, "only committed entries may be delivered to the state machine");
  assert(raft.commit <= log.lastIndex, "committed entries must be in the log");
  assert(raft.persistence.durable <= log.lastIndex, "durable entries must be in the log");
  assert(raft.term >= log.lastTerm, "the current term must not be below the last entry's term");
  assert((raft.role === "leader") === (raft.leader === raft.id), "a leader must record itself as the leader");
  assert(raft.role !== "candidate" || raft.vote === raft.id, "a candidate must vote for itself");
}
