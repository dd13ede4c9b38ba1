/** What becomes of proposals that raft did not take. */
import type { DropReason } from "../../raft/event.ts";
import type { Proposal } from "../../raft/message.ts";
import { requestIdOf } from "../../state/command.ts";
import { KvError } from "../../state/errors.ts";
import type { PendingProposals } from "./pending.ts";
import { commandOf } from "./state-machine.ts";

/** Refuses those that must not be tried again, and holds the others until there is a leader. */
export function dropped(pending: PendingProposals, proposals: Iterable<Proposal>, reason: DropReason): void {
  for (const proposal of proposals) {
    const command = commandOf(proposal);
    if (command === null) continue;
    const requestId = requestIdOf(command);
    if (reason === "uncommitted-full")
      pending.settle(requestId, { error: new KvError("kv.too-many-requests") });
    // Planned from a configuration that need not be the one in force later.
    else if (proposal.type === "configuration")
      pending.settle(requestId, { error: new KvError("kv.leader-changed") });
    else pending.hold(requestId);
  }
}
