/**
 * A leader that seems to have died (its connection broke, its address refuses) is replaced sooner than an election timeout
 * after its last word. When somebody campaigns never matters for safety; the timeout is there because silence alone is a
 * weak sign, and this is a strong one.
 *
 * All followers of a dead process notice in the same instant, so chance alone would often split the vote. They take turns
 * instead: the first of them, by id, after half a heartbeat (the others have to notice too, or they refuse for the sake
 * of the leader), the next ones two heartbeats after one another. If all that comes to nothing, the ordinary timeout does it.
 */
import { Instant, type MemberId } from "../../base/ids.ts";
import { nameOf, trace } from "./effects.ts";
import { isFollowing, loseLeader } from "./election.ts";
import { configurationOf, type Raft } from "./raft.ts";
import { nextFraction } from "./random.ts";

/** From one member's turn to the next one's, in heartbeats: an election without a split vote takes less. */
const turnHeartbeats = 2;

/** The shell has seen that this peer is gone. */
export function peerGone(raft: Raft, peer: MemberId): void {
  raft.progress.get(peer)?.unreachable();
  if (!isFollowing(raft, peer)) return;
  trace(raft, () => `${nameOf(peer)} is gone`);
  loseLeader(raft);
  const turns = turnOf(raft, peer) * turnHeartbeats + (1 + nextFraction(raft)) / 2;
  const deadline = raft.now + turns * raft.limits.heartbeatMs;
  raft.electionDeadline = Instant(Math.min(raft.electionDeadline, deadline));
}

/** How many others may campaign first: voters with a smaller id, without the one that is gone. */
function turnOf(raft: Raft, gone: MemberId): number {
  const { voters, votersOutgoing } = configurationOf(raft);
  const all = new Set([...voters, ...votersOutgoing]);
  all.delete(gone);
  return [...all].filter((id) => id < raft.id).length;
}
