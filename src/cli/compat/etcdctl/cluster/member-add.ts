/** `etcdctl member add`: the new member, and the settings that it has to be started with. */

import type { MemberAddResponse } from "../../../../store/wire/admin-messages.ts";
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { doubleQuoted } from "../print/pieces.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { inSentence } from "./member-change.ts";
import { peerUrlsOf } from "./peer-urls.ts";

export const handleMemberAdd: Handler = async (call) => {
  const { given } = call;
  const [name, ...more] = given.words;
  if (name === undefined) throw badArguments("member name not provided");
  if (more.length > 0) throw badArguments("too many arguments");
  const peerURLs = peerUrlsOf(given);
  const isLearner = given.yes("learner");
  const added = await withServers(
    call,
    ({ kv, options }) => kv.call("MemberAdd", { peerURLs, isLearner }, options),
    { patient: true },
  );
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
