/**
 * Proposals: the leader appends them, a follower passes them on, and whoever can do neither gives them back. At most once:
 * a proposal that was passed on and lost is the proposer's timeout.
 */

import type { MemberId } from "../../base/ids.ts";
import { decodeConfiguration, mayFollow } from "./configuration.ts";
import { address, send, trace } from "./effects.ts";
import type { Entries, EntryCursor } from "./entries.ts";
import type { DropReason } from "./event.ts";
import type { Proposal } from "./message.ts";
import { configurationOf, type Raft } from "./raft.ts";
import { appendOwn, broadcastAppend } from "./replication.ts";

/** Proposals of this member's own clients. */
export function propose(raft: Raft, proposals: Entries): void {
  if (raft.role === "leader") {
    for (const { reason, dropped } of appendProposals(raft, proposals)) {
      raft.effects.push({ type: "proposals-dropped", proposals: dropped, reason });
    }
  } else if (raft.leader === null) {
    raft.effects.push({ type: "proposals-dropped", proposals: [...proposals], reason: "no-leader" });
  } else {
    forward(raft, raft.leader, proposals);
  }
}

/** One message holds as much as an append: a turn's proposals together may be larger than the transport takes. */
function forward(raft: Raft, leader: MemberId, proposals: Entries): void {
  for (let rest = proposals; rest.length > 0; ) {
    const entries = rest.within(raft.limits.maxAppendBytes);
    send(raft, { type: "propose", ...address(raft, leader), entries });
    rest = rest.slice(entries.length);
  }
}

/** What was not taken of a batch, and why. */
export interface Dropped {
  readonly reason: DropReason;
  readonly dropped: Proposal[];
}

/** Leader: appends what it may, as one batch and so as one append message per follower, and returns the rest. */
export function appendProposals(raft: Raft, proposals: Entries): Dropped[] {
  if (raft.transfer) return [{ reason: "transferring", dropped: [...proposals] }];
  const dropped: Dropped[] = [];
  let bytes = raft.uncommittedBytes;
  let changes = 0;
  const taken = proposals.filter((proposal) => {
    const reason = reasonToDrop(raft, proposal, bytes, changes);
    if (reason === null) {
      bytes += proposal.bytes;
      if (proposal.type === "configuration") changes += 1;
    } else refuse(raft, dropped, { type: proposal.type, data: proposal.data }, reason);
    return reason === null;
  });
  if (taken.length > 0) {
    appendOwn(raft, taken);
    broadcastAppend(raft);
  }
  return dropped;
}

function refuse(raft: Raft, groups: Dropped[], proposal: Proposal, reason: DropReason): void {
  trace(raft, () => `proposal refused: ${reason}`);
  const group = groups.find((each) => each.reason === reason);
  if (group) group.dropped.push(proposal);
  else groups.push({ reason, dropped: [proposal] });
}

function reasonToDrop(raft: Raft, proposal: EntryCursor, bytes: number, changes: number): DropReason | null {
  if (bytes > 0 && bytes + proposal.bytes > raft.limits.uncommittedBytesMax) return "uncommitted-full";
  if (proposal.type === "configuration" && (changes > 0 || !mayChange(raft, proposal.data))) {
    return "configuration-refused";
  }
  return null;
}

/**
 * A change may begin when the last one is committed, and an entry of the own term too: without the latter two leaders
 * could each use a configuration that the other does not know (Ongaro's correction to thesis 4.1, raft-dev 2015).
 */
function mayChange(raft: Raft, data: Uint8Array): boolean {
  const isSettled = raft.configurations.inForceSince <= raft.commit;
  const hasOwn = raft.log.termAt(raft.commit) === raft.term;
  const next = decodeConfiguration(data);
  return isSettled && hasOwn && next !== null && mayFollow(configurationOf(raft), next);
}
