/**
 * How far a follower and the leader of its term agree, as this process has told the leader. A later process begins at nothing: what an
 * earlier one told may have been lost with the end of the log (docs/internals/format-wal.md), so a heartbeat, which only names an index, is
 * believed no further.
 */
import { Index, type MemberId } from "../../base/ids.ts";
import { sendAfterPersist } from "./effects.ts";
import type { Raft } from "./raft.ts";

/** "I have everything up to `index`", to the leader of the present term; its heartbeats are believed that far from now on. */
export function acknowledge(raft: Raft, leader: MemberId, index: Index): void {
  raft.agreed = { index: Index(Math.max(agreedTo(raft), index)), term: raft.term };
  sendAfterPersist(raft, {
    type: "append-entries-response",
    from: raft.id,
    to: leader,
    term: raft.term,
    success: true,
    matchIndex: index,
    rejectedIndex: Index(0),
    hintIndex: Index(0),
    hintTerm: raft.log.base.term,
  });
}

/** How far this process has told the leader of the present term that the logs are equal. */
export function agreedTo(raft: Raft): Index {
  return raft.agreed.term === raft.term ? raft.agreed.index : Index(0);
}
