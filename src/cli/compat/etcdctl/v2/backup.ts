/**
 * `backup`. Etcd's copies the log of a member behind its back. Our files cannot be read so while they are written, so the member is asked for a
 * snapshot, and that is restored: what comes of it is the same, a directory to begin a new cluster with.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { AgentError, messageOf } from "../../../../base/errors.ts";
import { KvError } from "../../../../store/state/errors.ts";
import type { Member } from "../../../../store/state/wire/messages.ts";
import { inspect } from "../../../../store/storage/data-dir/data-directory.ts";
import { restoredText, restoreLikeEtcd } from "../../../snapshot/restore.ts";
import { saveSnapshot } from "../../../snapshot/save.ts";
import type { Call, Handler } from "../command.ts";
import { Given } from "../given.ts";
import { globalFlags } from "../global-flags.ts";
import { isSilence, refusalOf } from "../refusal.ts";
import { type Servers, withTarget } from "../servers.ts";
import { targetOf } from "./connect.ts";
import { plain } from "./exit.ts";

export const handleBackup: Handler = async (call) => {
  const { given, terminal } = call;
  const directory = given.text("backup-dir");
  if (directory === "") throw plain("Provide the backup directory with --backup-dir");
  const parent = dirname(resolve(directory));
  const aside = await mkdtemp(join(parent, ".backup-")).catch((error: unknown) => {
    throw plain(`cannot write to ${parent}: ${messageOf(error)}`);
  });
  try {
    const file = join(aside, "snapshot.db");
    const { name, peerURLs } = await takeSnapshot(call, file);
    const restored = await restoreLikeEtcd(file, {
      name,
      "data-dir": directory,
      "wal-dir": given.text("backup-wal-dir") || undefined,
      "initial-cluster": peerURLs.map((url) => `${name}=${url}`).join(","),
      "initial-advertise-peer-urls": peerURLs.join(","),
    });
    terminal.complain(restoredText(restored));
  } catch (error) {
    throw error instanceof AgentError ? plain(error.message) : error;
  } finally {
    await rm(aside, { recursive: true, force: true });
  }
};

/** By the v3 API. Gives the member whose backup it is: the new cluster begins with one of the same name and address, so that its flags fit. */
async function takeSnapshot(call: Call, file: string): Promise<Member> {
  // That API has its own flags for how long to wait.
  const patient = new Given(globalFlags, { values: new Map(), words: [], separator: undefined });
  const target = await targetOf(call);
  try {
    return await withTarget({ given: patient, terminal: call.terminal }, target, async (servers) => {
      const member = await memberMeant(servers, call.given.text("data-dir"));
      await saveSnapshot(file, servers.kv.snapshot(servers.options));
      return member;
    });
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    const advice = isSilence(error)
      ? "; the member must be running at --endpoints. To back up a stopped member, copy its data directory"
      : "";
    throw plain(`${refusalOf(error)}${advice}`);
  }
}

/** Who answers, or the one whose directory was named. Throws CtlError if that one is of another cluster. */
async function memberMeant({ kv, options }: Servers, dataDir: string): Promise<Member> {
  const { header, members } = await kv.memberList({}, options);
  const found = dataDir === "" ? null : await inspect(dataDir);
  if (dataDir !== "" && found === null) throw plain(`${dataDir} contains no member data`);
  const id = found?.memberId ?? header?.member_id;
  const member = members.find(({ ID }) => ID === id);
  if (member === undefined || (found !== null && found.clusterId !== header?.cluster_id))
    throw plain(
      `${dataDir} does not belong to the cluster at --endpoints; set --endpoints to a member of its cluster`,
    );
  return member;
}
