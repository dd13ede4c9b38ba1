/**
 * Leaving a joint configuration (thesis 4.3): whoever leads when it is committed proposes the way out, be it the leader that
 * led the way in or a successor. A cluster is then never left needing two majorities because somebody crashed between
 * the steps; who proposes a joint change has nothing more to do.
 */
import { encodeConfiguration } from "./configuration.ts";
import { trace } from "./effects.ts";
import { Entries } from "./entries.ts";
import type { Configuration } from "./entry.ts";
import { configurationOf, type Raft } from "./raft.ts";
import { appendOwn, broadcastAppend } from "./replication.ts";

/** Whether two majorities are needed. */
export function isJoint(configuration: Configuration): boolean {
  return configuration.votersOutgoing.length > 0;
}

/** What follows a joint configuration: the outgoing voters go, but for those that are named as learners and learn from now on. */
export function withoutOutgoing(configuration: Configuration): Configuration {
  return { ...configuration, votersOutgoing: [] };
}

/**
 * Leader: appends the way out once the way in is committed, and an entry of the own term too, as for every change. It is
 * no client's proposal: the cap of uncommitted bytes does not hold it up. A transfer does: its target has to catch up, and
 * does this itself when it leads.
 */
export function leaveJoint(raft: Raft): void {
  const { inForce, inForceSince } = raft.configurations;
  if (!isJoint(inForce) || inForceSince > raft.commit || raft.transfer) return;
  if (raft.log.termAt(raft.commit) !== raft.term) return;
  trace(raft, () => "joint configuration committed -> leaves it");
  const data = encodeConfiguration(withoutOutgoing(configurationOf(raft)));
  appendOwn(raft, Entries.of([{ type: "configuration", data }]));
  broadcastAppend(raft);
}
