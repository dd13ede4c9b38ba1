/**
 * What must hold for one member, now and between two steps. Every step asserts the cheap ones; simulation and scenarios
 * check the others too, and those that need several members (test/simulation/checks.ts).
 */
import { assert } from "../base/assert.ts";
import { Index, type MemberId, type Term } from "../base/ids.ts";
import { isValid } from "./configuration.ts";
import type { Role } from "./event.ts";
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

/** What costs a walk over the log, as sentences that do not hold; empty when the state is sound. */
export function violations(raft: Raft): string[] {
  const wrong: string[] = [];
  const expect = (condition: boolean, promise: string): void => {
    if (!condition) wrong.push(promise);
  };
  let previous = raft.log.base.term;
  for (let index = raft.log.firstIndex; index <= raft.log.lastIndex; index = Index(index + 1)) {
    const term = raft.log.termAt(index)!;
    expect(term >= previous, `entry terms must not decrease (index ${index})`);
    previous = term;
  }
  const inForce = raft.configurations.inForce;
  expect(inForce.voters.length === 0 || isValid(inForce), "the active configuration must be valid");
  expect(raft.role === "leader" || raft.progress.size === 0, "only a leader may track follower progress");
  for (const progress of raft.progress.values()) {
    expect(progress.match < progress.next, "the next index must be above the match index");
    expect(progress.match <= raft.log.lastIndex, "the match index must not exceed the leader's last index");
  }
  expect(raft.effects.length === 0, "effects must be flushed at the end of each step");
  return wrong;
}

/** What has to be remembered of a step to judge the next one. */
export interface Footprint {
  readonly role: Role;
  readonly term: Term;
  readonly vote: MemberId | null;
  readonly commit: Index;
  readonly lastIndex: Index;
}

/** The present one. */
export function footprint(raft: Raft): Footprint {
  const { role, term, vote, commit } = raft;
  return { role, term, vote, commit, lastIndex: raft.log.lastIndex };
}

/** What must not happen between two steps of one process life, as sentences. */
export function regressions(before: Footprint, after: Footprint): string[] {
  const wrong: string[] = [];
  if (after.term < before.term) wrong.push("the term must not decrease");
  if (after.commit < before.commit) wrong.push("the commit index must not decrease");
  if (after.term === before.term) {
    if (before.vote !== null && after.vote !== before.vote)
      wrong.push("a member must not vote twice in one term");
    const leads = before.role === "leader" && after.role === "leader";
    if (leads && after.lastIndex < before.lastIndex) wrong.push("a leader may only append to its log");
    if (before.role === "follower" && after.role === "leader")
      wrong.push("a leader must have been a candidate");
  }
  return wrong;
}
