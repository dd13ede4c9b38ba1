/** The `etcdctl member` commands. */
import type { AdminRequest } from "../../../../store/state/admin.ts";
import type { MemberAddResponse } from "../../../../store/state/wire/admin-messages.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import type { Given } from "../given.ts";
import { parseId } from "../ids.ts";
import { isSerializable } from "../kv/requests.ts";
import { doubleQuoted } from "../print/pieces.ts";
import { show } from "../print/show.ts";
import { send, withServers } from "../servers.ts";

/** `etcdctl member list`: what the asked server knows, also when there is no leader. */
export const handleMemberList: Handler = async (call) => {
  const request = { linearizable: !isSerializable(call.given) };
  await show(call, "members", await withServers(call, ({ kv, options }) => kv.memberList(request, options)));
};

/** `etcdctl member add`: the new member, and the settings that it has to be started with. */
export const handleMemberAdd: Handler = async (call) => {
  const { given } = call;
  const [name, ...more] = given.words;
  if (name === undefined) throw badArguments("member name not provided");
  if (more.length > 0) throw badArguments("too many arguments");
  const peerURLs = peerUrlsOf(given);
  const isLearner = given.yes("learner");
  const added = await send(call, "MemberAdd", { peerURLs, isLearner }, { patient: true });
  await show(call, "memberAdded", { ...added, text: textOf(name, added) });
};

function textOf(name: string, { header, member, members }: MemberAddResponse): string {
  const cluster = members.flatMap((each) =>
    each.peerURLs.map((url) => `${each.ID === member?.ID ? name : each.name}=${url}`),
  );
  return `Member ${inSentence(member?.ID)} added to cluster ${inSentence(header?.cluster_id)}

ETCD_NAME=${doubleQuoted(name)}
ETCD_INITIAL_CLUSTER=${doubleQuoted(cluster.join(","))}
ETCD_INITIAL_ADVERTISE_PEER_URLS=${doubleQuoted(member?.peerURLs.join(",") ?? "")}
ETCD_INITIAL_CLUSTER_STATE="existing"`;
}

/** Ids in sentences are sixteen wide, with blanks in front. */
function inSentence(id = 0n): string {
  return id.toString(16).padStart(16);
}

export const handleMemberRemove: Handler = async (call) => {
  return change(call, "removed from", "MemberRemove", { ID: idOf(call) });
};

export const handleMemberUpdate: Handler = async (call) => {
  const [text] = call.given.words;
  if (text === undefined) throw badArguments("member ID is not provided");
  const peerURLs = peerUrlsOf(call.given);
  return change(call, "updated in", "MemberUpdate", { ID: idOf(call), peerURLs });
};

export const handleMemberPromote: Handler = async (call) => {
  return change(call, "promoted in", "MemberPromote", { ID: idOf(call) });
};

function idOf({ given }: Call): bigint {
  return parseId(given.onlyWord("member ID is not provided"), "member");
}

async function change<Name extends "MemberRemove" | "MemberUpdate" | "MemberPromote">(
  call: Call,
  done: string,
  name: Name,
  request: AdminRequest<Name>,
): Promise<void> {
  const answer = await send(call, name, request, { patient: true });
  const text = `Member ${inSentence(request.ID)} ${done} cluster ${inSentence(answer.header?.cluster_id)}`;
  await show(call, "memberChanged", { ...answer, text });
}

/** Throws CtlError if there are none, or one is no URL. */
function peerUrlsOf(given: Given): string[] {
  const text = given.text("peer-urls");
  if (text === "") throw badArguments("member peer urls not provided");
  const urls = text.split(",");
  for (const url of urls) {
    if (url.startsWith(":"))
      throw new CtlError(exitCode.failed, `parse ${JSON.stringify(url)}: missing protocol scheme`);
    if (!/^(https?|unixs?):/.test(url))
      throw new CtlError(exitCode.failed, `URL scheme must be http, https, unix, or unixs: ${url}`);
  }
  return urls;
}
