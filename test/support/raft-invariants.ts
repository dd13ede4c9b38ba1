import { Index, type MemberId, type Term } from "../../src/base/ids.ts";
import { isValid } from "../../src/store/raft/configuration.ts";
import type { Role } from "../../src/store/raft/event.ts";
import type { Raft } from "../../src/store/raft/raft.ts";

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
