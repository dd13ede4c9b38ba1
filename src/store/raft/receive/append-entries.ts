import { assert } from "../../../base/assert.ts";
import { Index, type MemberId } from "../../../base/ids.ts";
import { acknowledge, agreedTo } from "../agreed.ts";
import { address, sendAfterPersist, trace } from "../effects.ts";
import { heardLeader } from "../election.ts";
import type { Entries } from "../entries.ts";
import type { EntryId } from "../entry.ts";
import type { AppendEntries } from "../message.ts";
import type { Raft } from "../raft.ts";
import { commitTo, truncateLog } from "../replication.ts";

/**
 * Raft paper 5.3: takes the entries if the log holds the one before them, replacing what differs; else says where to look.
 * The answer promises durability, so it waits for the disk.
 */
export function receiveAppendEntries(raft: Raft, message: AppendEntries): void {
  assert(raft.role !== "leader", "a term must have at most one leader");
  const { from: leader, previousIndex, previousTerm, entries } = message;
  heardLeader(raft, leader);
  if (previousIndex < raft.commit) {
    // An old message, overtaken: all up to the commit index is equal anyway, and more may not be said without looking.
    acknowledge(raft, leader, raft.commit);
  } else if (raft.log.matches({ index: previousIndex, term: previousTerm })) {
    const lastNew = Index(previousIndex + entries.length);
    const commit = Index(Math.min(message.commit, lastNew));
    // A notice of the commit index would only repeat an earlier response. If that was lost, the leader's next probe has no new index.
    const isNotice = entries.length === 0 && commit > raft.commit && lastNew <= agreedTo(raft);
    appendNew(raft, entries);
    commitTo(raft, commit);
    if (!isNotice) acknowledge(raft, leader, lastNew);
  } else {
    assert(previousIndex > raft.commit, "the leader's log must contain all locally committed entries");
    const hint = refuse(raft, leader, { index: previousIndex, term: previousTerm });
    trace(raft, () => `no ${previousIndex}@${previousTerm} here -> refuse, hint ${hint.index}@${hint.term}`);
  }
}

/** Entries that are here already stay: an overtaken message must not cut off what a later one brought. */
function appendNew(raft: Raft, entries: Entries): void {
  const firstNew = entries.findIndex((entry) => !raft.log.matches(entry));
  if (firstNew === -1) return;
  const fresh = entries.slice(firstNew);
  const from = fresh.firstIndex;
  if (from <= raft.log.lastIndex) {
    trace(raft, () => `replaces ${from}..${raft.log.lastIndex}`);
    truncateLog(raft, from);
  }
  raft.log.append(fresh);
  raft.configurations.append(fresh);
}

/**
 * "As far as I know, my log does not hold what you asked for." Returns the hint: no entry after it can agree with a leader that has
 * `asked.term` there.
 */
export function refuse(raft: Raft, to: MemberId, asked: EntryId): EntryId {
  const hint = raft.log.lastNotAbove(asked.index, asked.term);
  sendAfterPersist(raft, {
    type: "append-entries-response",
    ...address(raft, to),
    success: false,
    matchIndex: Index(0),
    rejectedIndex: asked.index,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
  return hint;
}
