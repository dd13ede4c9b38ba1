/** `snapshot restore`: nothing of a running agent is touched; the flags of membership are checked as by `agent run`. */

import { parseInitialMembers, parseNameAndDirectory } from "../../agent/config/config.ts";
import { hex } from "../../base/ids.ts";
import { silent } from "../../base/ports.ts";
import { type RestoredMember, restoreSnapshot } from "../../store/server/restore/restore.ts";
import type { Handler } from "../command.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";

const clusterFlags = [
  "name",
  "data-dir",
  "initial-cluster",
  "initial-cluster-token",
  "initial-advertise-peer-urls",
] as const;

/** The flags of the command as text; switches as booleans. Those that are left out have the defaults of `agent run`. */
export type RestoreFlags = { readonly [Flag in (typeof clusterFlags)[number]]?: string | undefined } & {
  readonly "wal-dir"?: string | undefined;
  readonly "skip-hash-check"?: boolean;
  readonly "bump-revision"?: string | undefined;
  readonly "mark-compacted"?: boolean;
};

export const handleRestore: Handler = async (given, terminal) => {
  const texts = [...clusterFlags, "wal-dir", "bump-revision"].map((flag) => [flag, given.maybe(flag)]);
  const switches = ["skip-hash-check", "mark-compacted"].map((flag) => [flag, given.flag(flag)]);
  terminal.progress?.(`Restoring ${given.text("file")}`);
  const restored = await restoreMember(given.text("file"), Object.fromEntries([...texts, ...switches]));
  const { rows, dataDir, name, memberId, clusterId } = restored;
  const json = { name, dataDir, rows, memberId: hex(memberId), clusterId: hex(clusterId) };
  return show(given, terminal, json, () => `${restoredText(restored)}\n`);
};

/** For a person. */
export function restoredText({ rows, dataDir, name, memberId, clusterId, members }: RestoredMember): string {
  const count = `${members.length} ${members.length === 1 ? "member" : "members"}`;
  return `restored ${rows} rows into ${dataDir}: added member ${hex(memberId)} (${name}) to cluster ${hex(clusterId)}, ${count}`;
}

/**
 * The same with the defaults of etcdctl and etcdutl: a cluster of one called `default`, on localhost, in `NAME.etcd`. Throws as
 * `restoreMember`.
 */
export function restoreLikeEtcd(file: string, flags: RestoreFlags): Promise<RestoredMember> {
  const name = flags.name ?? "default";
  return restoreMember(file, {
    ...flags,
    name,
    "data-dir": flags["data-dir"] || `${name}.etcd`,
    "initial-cluster": flags["initial-cluster"] ?? "default=http://localhost:2380",
    "initial-advertise-peer-urls": flags["initial-advertise-peer-urls"] ?? "http://localhost:2380",
  });
}

/** Makes the data directory of one member. Throws AgentError; nothing has changed on the disk then. */
export async function restoreMember(file: string, flags: RestoreFlags): Promise<RestoredMember> {
  const bumpRevisions = bumpOf(flags);
  const given = Object.fromEntries(clusterFlags.map((flag) => [flag, flags[flag]]));
  const { name, dataDir } = parseNameAndDirectory(given, { anyName: true });
  const { initialCluster, clusterToken } = parseInitialMembers(given, name);
  return restoreSnapshot(
    {
      file,
      dataDir,
      walDir: flags["wal-dir"] || null,
      name,
      initialCluster,
      clusterToken,
      skipHashCheck: flags["skip-hash-check"] ?? false,
      bumpRevisions,
    },
    { logger: silent },
  );
}

/** The two flags belong together, as in etcdutl: a bump alone would leave a gap in the history that can be watched. */
function bumpOf(flags: RestoreFlags): number {
  const text = flags["bump-revision"] ?? "0";
  const revisions = Number(text);
  if (!/^\d{1,15}$/.test(text)) throw usageError(`--bump-revision: "${text}" is not a number of revisions`);
  if (revisions > 0 !== (flags["mark-compacted"] ?? false)) {
    throw usageError("--bump-revision and --mark-compacted must be used together");
  }
  return revisions;
}
