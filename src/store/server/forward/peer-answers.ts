/** What this member answers to the others, and lets in from them. */

import { type ClusterId, hex } from "../../../base/ids.ts";
import { versionsOf } from "../../api/ops/version.ts";
import type { EntryCursor } from "../../raft/entries.ts";
import type { Message } from "../../raft/message.ts";
import { decodeCommand } from "../../state/command.ts";
import { CommandError, KvError } from "../../state/errors.ts";
import type { Store } from "../../state/store.ts";
import type { Member } from "../kv/member.ts";
import { clusterViewJson, clusterViewPath, confirmedViewPath } from "../membership/cluster-view.ts";
import type { LeaderAnswers } from "./leader-answers.ts";
import { encodeError, encodeResult, isLeaderMethod } from "./peer-calls.ts";

/**
 * A forwarded proposal goes into the log unseen, and an entry that no member can read would stop them all, at every start.
 * So what cannot be read is left out here; its proposer waits for its own deadline.
 */
export function readable(message: Message): Message {
  if (message.type !== "propose") return message;
  return { ...message, entries: message.entries.filter((proposal) => isReadable(proposal)) };
}

function isReadable(proposal: EntryCursor): boolean {
  if (proposal.type !== "normal") return false;
  try {
    decodeCommand(proposal.buffer, proposal.start, proposal.end);
    return true;
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

/** What the peer port tells a person or a probe over HTTP (etcd.md 13). */
export function peerPortAnswer(
  path: string,
  {
    store,
    kv,
    clusterId,
    etcdVersion,
  }: { store: Store; kv: Member; clusterId: ClusterId; etcdVersion: string },
): object | null | Promise<object> {
  if (path === confirmedViewPath) {
    const confirmed = kv.memberList({ linearizable: true });
    return confirmed.then(({ members }) => clusterViewJson({ clusterId, members }));
  }
  if (path === clusterViewPath) return clusterViewJson({ clusterId, members: store.members.list() });
  if (path === "/version") return versionsOf(etcdVersion);
  if (path !== "/members") return null;
  return store.members.list().map((member) => ({ ...member, ID: hex(member.ID) }));
}

/** Answers a call of another member; never rejects, the envelope carries the error. */
export async function answerPeer(
  leader: LeaderAnswers,
  method: string,
  payload: Uint8Array,
): Promise<Uint8Array> {
  try {
    if (!isLeaderMethod(method))
      throw new KvError("kv.unimplemented", `method ${method} is not available on the peer port`);
    return encodeResult(await leader.answer(method, payload));
  } catch (error) {
    return encodeError(error);
  }
}
