/** The flags of `snapshot restore`, as etcdctl and etcdutl have them. */
import type { RestoreFlags } from "../../../snapshot/restore.ts";
import { text, whole, yes } from "../command.ts";
import type { Flag } from "../flags.ts";
import type { Given } from "../given.ts";

export const restoreFlags: readonly Flag[] = [
  text("data-dir", "Path to the data directory to create (default: NAME.etcd)"),
  text("wal-dir", "Path to the write-ahead log directory (default: inside --data-dir)"),
  text("name", "Name of this member", "default"),
  text(
    "initial-cluster",
    "Members of the new cluster, as NAME=PEER_URL,NAME=PEER_URL",
    "default=http://localhost:2380",
  ),
  text(
    "initial-cluster-token",
    "Token of the new cluster; a new token keeps members of the old cluster out",
    "etcd-cluster",
  ),
  text(
    "initial-advertise-peer-urls",
    "Comma-separated peer URLs that other members use to reach this one",
    "http://localhost:2380",
  ),
  yes("skip-hash-check", "Accept a file without a checksum, such as one copied from a data directory"),
];

/** Only etcdutl has the last two. */
export const etcdutlRestoreFlags: readonly Flag[] = [
  ...restoreFlags,
  whole("bump-revision", "Amount to add to the latest revision; requires --mark-compacted"),
  yes("mark-compacted", "Mark all earlier revisions as compacted; requires --bump-revision"),
];

/** What a command line said of `flags`; an empty text is none. */
export function restoreChoices(given: Given, flags: readonly Flag[]): RestoreFlags {
  const choice = ({ name, kind }: Flag) => (kind === "yes" ? given.yes(name) : given.text(name) || undefined);
  return Object.fromEntries(flags.map((flag) => [flag.name, choice(flag)]));
}
