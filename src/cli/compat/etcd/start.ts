/** Runs the agent for the program `etcd`, and ends as that does. */
import { stat } from "node:fs/promises";
import { parseConfig } from "../../../agent/config/config.ts";
import type { RunFlags } from "../../../agent/config/flags.ts";
import { type Remark, runAgent } from "../../../agent/run-agent.ts";
import { storedPeerUrls } from "../../../store/server/membership/later-start.ts";
import { inspect } from "../../../store/storage/data-dir/data-directory.ts";
import { dieBy } from "./die-by.ts";
import { heedNames } from "./own-urls.ts";

/** The exit code. Throws AgentError if it cannot start. */
export async function startEtcd(flags: RunFlags, remarks: readonly Remark[]): Promise<number> {
  // `agent run` refuses this as a rescue of the wrong directory. Configurations of etcd keep the flag set from the first start on.
  const isFirstForced = flags["force-new-cluster"] === "true" && (await inspect(flags["data-dir"]!)) === null;
  const given = isFirstForced ? { ...flags, "force-new-cluster": undefined } : flags;
  const message =
    "--force-new-cluster has no effect: the data directory contains no member data, so this member starts empty";
  const forced = isFirstForced ? [{ message, fields: { path: flags["data-dir"] } }] : [];
  const config = parseConfig(await heedNames(await heedDirectory(given)), { anyName: true });
  const { code, signal } = await runAgent(config, [
    ...remarks,
    ...forced,
    ...(await openDoors(config.dataDir)),
  ]);
  return signal === null ? code : dieBy(signal);
}

/** Once there are data of this member, they say who is in the cluster, and `--initial-*` flags may say anything (etcd.md 15.4). */
async function heedDirectory(flags: RunFlags): Promise<RunFlags> {
  const peerUrls = await storedPeerUrls(flags["data-dir"]!, flags.name!);
  if (peerUrls === null) return flags;
  return {
    ...flags,
    "initial-cluster": peerUrls.map((url) => `${flags.name}=${url}`).join(","),
    "initial-advertise-peer-urls": peerUrls.join(","),
    // These would be asked for a cluster again.
    ...{ discovery: undefined, "discovery-srv": undefined, "discovery-endpoints": undefined },
    "discovery-token": undefined,
  };
}

/** A directory that was there before may let others read. */
async function openDoors(path: string): Promise<Remark[]> {
  const found = await stat(path).catch(() => null);
  if (found === null || (found.mode & 0o077) === 0) return [];
  const mode = (found.mode & 0o777).toString(8);
  const message = "data directory is accessible to other users; chmod 700 is recommended";
  return [{ message, fields: { path, mode } }];
}
