/** `agent member add`, `remove`, `update` and `promote`. A member is named by its id in hex, or by its name where that is clear. */

import { externalEtcdCause } from "../../apps/spec/model/external-etcd.ts";
import { hex } from "../../base/ids.ts";
import { escaping } from "../../base/printable.ts";
import type { RemoteKv } from "../../store/client/remote-kv.ts";
import { isPeerUrl } from "../../store/server/membership/peer-urls.ts";
import type { CallOptions, Member } from "../../store/state/kv.ts";
import { accessOf } from "../cluster-kind.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect, credentialsOf, hasExternalEtcd } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { show } from "../output.ts";
import { quoted } from "../ssh/options.ts";
import { withEtcdctlVariables } from "../store-connection.ts";
import type { Terminal } from "../terminal.ts";
import { askMajority } from "./ask.ts";

/** Prints what the new server has to be started with. */
export const handleAdd: Handler = async (given, terminal) => {
  const name = given.text("name");
  const peerURLs = peerUrlsOf(given);
  const isLearner = given.flag("learner");
  const connection = await withPassword(withEtcdctlVariables(given, terminal), terminal);
  let isExternal = false;
  const answer = await askMajority(connection, terminal, async (remote, options) => {
    const { members } = await remote.memberList({ linearizable: true }, options);
    const namesake = members.find((member) => member.name === name);
    if (namesake !== undefined) {
      throw failure(
        `a member named ${name} already exists (${hex(namesake.ID)}); choose another name, or, to replace ` +
          `that member, remove it first: agent member remove ${hex(namesake.ID)}`,
      );
    }
    assertReachable(members, peerURLs, name);
    // Before the change, which may cost the majority until the new member runs.
    isExternal = await hasExternalEtcd(await connect(connection, terminal));
    return remote.call("MemberAdd", { peerURLs, isLearner }, options);
  });
  const added = answer.member!;
  const cluster = answer.members.flatMap((member) =>
    member.peerURLs.map((url) => `${member.ID === added.ID ? name : member.name || hex(member.ID)}=${url}`),
  );
  const json = { id: hex(added.ID), name, peerURLs, isLearner, initialCluster: cluster.join(",") };
  const isSecured = !isExternal && accessOf(connection, terminal.environment) !== "flags";
  const start = isExternal
    ? escaping`${externalEtcdCause}, so start it with its listen and client URLs and\n  etcd --name ${quoted(name)} --initial-advertise-peer-urls ${quoted(peerURLs.join(","))}`
    : escaping`start it with\n  agent run --name ${quoted(name)} --data-dir /var/lib/argosy`;
  const next = isSecured
    ? `but it cannot start, because servers join this cluster with agent token create --role server and agent join; remove it with\n  agent member remove ${json.id}\n`
    : start + escaping` --initial-cluster-state existing --initial-cluster ${quoted(json.initialCluster)}\n`;
  return show(
    given,
    terminal,
    json,
    () => `member ${json.id} added${added.isLearner ? " as a learner" : ""}${isSecured ? "," : ";"} ${next}`,
  );
};

/** Prompts once for a command that opens two connections. */
async function withPassword(given: Arguments, terminal: Terminal): Promise<Arguments> {
  const login = await credentialsOf(given, terminal);
  return login ? given.with({ user: `${login.name}:${login.password}` }) : given;
}

/** A newcomer elsewhere has to reach every member; one that names itself by its loopback address only would leave both without a majority. */
function assertReachable(members: readonly Member[], newcomer: readonly string[], name: string): void {
  if (newcomer.every(isLoopback)) return;
  const hidden = members.find(({ peerURLs }) => peerURLs.length > 0 && peerURLs.every(isLoopback));
  if (hidden === undefined) return;
  const known = hidden.name || hex(hidden.ID);
  throw failure(
    `member not added: ${name} would be unable to reach ${known} at ${hidden.peerURLs.join(",")}. First run agent member update ${known} ` +
      "--peer-urls http://ADDRESS:2380, and restart that member with the same URL in --initial-advertise-peer-urls",
  );
}

function isLoopback(url: string): boolean {
  return /^https?:\/\/(localhost|127\.[\d.]+|\[::1\])(:|$)/i.test(url);
}

export const handleRemove: Handler = async (given, terminal) =>
  withMember(given, terminal, async (remote, member, options) => {
    await assertMeant(given.text("member"), member, remote, options);
    await remote.call("MemberRemove", { ID: member.ID }, options);
    return "removed";
  });

export const handleUpdate: Handler = async (given, terminal) => {
  const peerURLs = peerUrlsOf(given);
  return withMember(given, terminal, async (remote, member, options) => {
    await remote.call("MemberUpdate", { ID: member.ID, peerURLs }, options);
    return `updated with peer URLs ${peerURLs.join(",")}`;
  });
};

export const handlePromote: Handler = async (given, terminal) =>
  withMember(given, terminal, async (remote, member, options) => {
    await remote.call("MemberPromote", { ID: member.ID }, options);
    return "promoted to voter";
  });

async function withMember(
  given: Arguments,
  terminal: Parameters<Handler>[1],
  work: (remote: RemoteKv, member: Member, options: CallOptions) => Promise<string>,
): Promise<number> {
  const word = given.text("member");
  const outcome = await askMajority(given, terminal, async (remote, options) => {
    const { members } = await remote.memberList({ linearizable: true }, options);
    const found = members.filter((member) => hex(member.ID) === word || member.name === word);
    if (found.length > 1)
      throw failure(`${found.length} members are named ${word}; use the ID: ${listed(found)}`);
    const [member] = found;
    if (member === undefined) {
      const nameless = members.some((member) => member.name === "");
      const why = nameless ? " (unstarted members have no name yet)" : "";
      throw failure(`no member has the name or ID ${word}${why}; use one of these IDs: ${listed(members)}`);
    }
    return { id: hex(member.ID), name: member.name, result: await work(remote, member, options) };
  });
  const { id, name, result } = outcome;
  return show(given, terminal, outcome, () => escaping`member ${id}${name ? ` (${name})` : ""} ${result}\n`);
}

/** A removal is for good: a member that has not started has no name yet, so the one that is meant may be that. */
async function assertMeant(
  word: string,
  member: Member,
  remote: RemoteKv,
  options: CallOptions,
): Promise<void> {
  if (member.name !== word || hex(member.ID) === word) return;
  const { members } = await remote.memberList({ linearizable: true }, options);
  if (members.every(({ name }) => name !== "")) return;
  throw failure(
    `the name ${word} may be ambiguous, because an unstarted member has no name yet; use the ID: ${listed(members)}`,
  );
}

function listed(members: readonly Member[]): string {
  return members
    .map(({ ID, name, peerURLs }) => `${hex(ID)} (${name || "unstarted"}, ${peerURLs.join(",")})`)
    .join(", ");
}

function peerUrlsOf(given: Arguments): string[] {
  const text = given.maybe("peer-urls");
  if (!text)
    throw usageError("--peer-urls is required; pass the URLs that other servers use to reach the member");
  const urls = text.split(",").map((url) => url.trim());
  const wrong = urls.find((url) => !isPeerUrl(url));
  if (wrong !== undefined) {
    const better = isPeerUrl(`http://${wrong}`) ? `http://${wrong}` : "http://HOST:PORT";
    throw usageError(`--peer-urls: "${wrong}" is not a URL with a scheme, host and port; use ${better}`);
  }
  return urls;
}
