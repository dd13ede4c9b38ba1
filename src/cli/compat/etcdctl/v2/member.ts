/** `member`: who is in the cluster, and changing it. */

import { messageOf } from "../../../../base/errors.ts";
import { escaping } from "../../../../base/printable.ts";
import type { Call, Handler } from "../command.ts";
import type { CtlError } from "../exit.ts";
import { doubleQuoted } from "../print/pieces.ts";
import { connect } from "./connect.ts";
import { plain } from "./exit.ts";
import { addMember, leaderOf, membersOf, removeMember, updateMember, type V2Member } from "./members.ts";
import { admin, noWords } from "./plain-command.ts";

export const handleList: Handler = admin(async (call) => {
  noWords(call);
  const cluster = await connect(call);
  const members = await membersOf(cluster);
  const leader = await leaderOf(cluster).catch((error: unknown) => {
    throw plain(`Failed to get leader:  ${messageOf(error)}`);
  });
  for (const member of members) call.terminal.out(escaping`${lineOf(member, leader)}\n`);
});

function lineOf({ id, name, peerURLs, clientURLs }: V2Member, leader: string): string {
  const peers = `peerURLs=${peerURLs.join(",")}`;
  return name === ""
    ? `${id}[unstarted]: ${peers}`
    : `${id}: name=${name} ${peers} clientURLs=${clientURLs.join(",")} isLeader=${id === leader}`;
}

/** Its output is what the new member's environment needs. */
export const handleAdd: Handler = admin(async (call) => {
  const [name, peerUrl, ...more] = call.given.words;
  if (name === undefined || peerUrl === undefined || more.length > 0)
    throw plain("Provide a name and a single member peerURL");
  const cluster = await connect(call);
  const added = await addMember(cluster, peerUrl);
  const members = await membersOf(cluster);
  const everybody = members.flatMap((member) =>
    member.peerURLs.map((url) => `${member.id === added.id ? name : member.name}=${url}`),
  );
  call.terminal.out(
    `Added member named ${name} with ID ${added.id} to cluster\n\n` +
      `ETCD_NAME=${doubleQuoted(name)}\n` +
      `ETCD_INITIAL_CLUSTER=${doubleQuoted(everybody.join(","))}\n` +
      `ETCD_INITIAL_CLUSTER_STATE="existing"\n`,
  );
});

export const handleRemove: Handler = admin(async (call) => {
  const [id, ...more] = call.given.words;
  if (id === undefined || more.length > 0) throw plain("Provide a single member ID");
  const cluster = await connect(call);
  const members = await membersOf(cluster);
  if (!members.some((member) => member.id === id)) throw unknownMember(call, id, members);
  await removeMember(cluster, id).catch((error: unknown) => {
    throw plain(`Received an error trying to remove member ${id}: ${messageOf(error)}`);
  });
  call.terminal.out(`Removed member ${id} from cluster\n`);
});

function unknownMember({ terminal }: Call, id: string, members: readonly V2Member[]): CtlError {
  for (const { id: meant } of members.filter(({ name }) => name === id))
    terminal.complain(
      `Found a member named ${id}; if this is correct, please use its ID, eg:`,
      `\tetcdctl member remove ${meant}`,
    );
  return plain(`Couldn't find a member in the cluster with an ID of ${id}.`);
}

export const handleUpdate: Handler = admin(async (call) => {
  const [id, urls, ...more] = call.given.words;
  if (id === undefined || urls === undefined || more.length > 0)
    throw plain(
      "Provide an ID and a list of comma separated peerURL (0xabcd http://example.com,http://example1.com)",
    );
  await updateMember(await connect(call), id, urls.split(","));
  call.terminal.out(`Updated member with ID ${id} in cluster\n`);
});
