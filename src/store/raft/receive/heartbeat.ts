import { assert } from "../../../base/assert.ts";
import { Index } from "../../../base/ids.ts";
import { agreedTo } from "../agreed.ts";
import { address, send, trace } from "../effects.ts";
import { heardLeader } from "../election.ts";
import type { Heartbeat } from "../message.ts";
import type { Raft } from "../raft.ts";
import { commitTo } from "../replication.ts";
import { refuse } from "./append-entries.ts";

/**
 * The leader lives. The answer confirms a read round: "no vote of mine has gone to a later term". It does not wait for the
 * disk, because that is true already: votes for a later term leave only when durable, so even a crash cannot take one back.
 *
 * The commit index is what the leader believes this member to have. After a restart that may be more than it has, or equal
 * in index only, if the end of the log was lost (docs/internals/format-wal.md): so no more is believed than what this process has told
 * the leader, and the leader is made to ask.
 */
export function receiveHeartbeat(raft: Raft, message: Heartbeat): void {
  assert(raft.role !== "leader", "a term must have at most one leader");
  heardLeader(raft, message.from);
  commitTo(raft, Index(Math.min(message.commit, agreedTo(raft))));
  send(raft, { type: "heartbeat-response", ...address(raft, message.from), round: message.round });
  if (message.commit <= raft.commit) return;
  trace(raft, () => `not known to share ${message.commit} -> refuse`);
  refuse(raft, message.from, { index: message.commit, term: raft.term });
}
