/** `etcdctl member remove | update | promote`. */

import type { MemberUpdateResponse } from "../../../../store/wire/admin-messages.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { parseMemberId } from "../ids.ts";
import { show } from "../print/show.ts";
import { type Servers, withServers } from "../servers.ts";
import { peerUrlsOf } from "./peer-urls.ts";

/** Ids in sentences are sixteen wide, with blanks in front. */
export function inSentence(id = 0n): string {
  return id.toString(16).padStart(16);
}

export const handleMemberRemove: Handler = async (call) => {
  const ID = idOf(call);
  return change(call, ID, "removed from", ({ kv, options }) => kv.call("MemberRemove", { ID }, options));
};

export const handleMemberUpdate: Handler = async (call) => {
  const [text] = call.given.words;
  if (text === undefined) throw badArguments("member ID is not provided");
  const peerURLs = peerUrlsOf(call.given);
  const ID = idOf(call);
  return change(call, ID, "updated in", ({ kv, options }) =>
    kv.call("MemberUpdate", { ID, peerURLs }, options),
  );
};

export const handleMemberPromote: Handler = async (call) => {
  const ID = idOf(call);
  return change(call, ID, "promoted in", ({ kv, options }) => kv.call("MemberPromote", { ID }, options));
};

function idOf({ given }: Call): bigint {
  return parseMemberId(given.onlyWord("member ID is not provided"));
}

async function change(
  call: Call,
  id: bigint,
  done: string,
  work: (servers: Servers) => Promise<MemberUpdateResponse>,
): Promise<void> {
  const answer = await withServers(call, work, { patient: true });
  const text = `Member ${inSentence(id)} ${done} cluster ${inSentence(answer.header?.cluster_id)}`;
  await show(call, "memberChanged", { ...answer, text });
}
