/** The flags of `snapshot restore`, as etcdctl and etcdutl have them. */
import type { RestoreFlags } from "../../../snapshot/restore.ts";
import { text, whole, yes } from "../command.ts";
import type { Flag } from "../flags.ts";
import type { Given } from "../given.ts";

export const restoreFlags: readonly Flag[] = [
  text("data-dir", "directory to make; NAME.etcd unless given"),
  text("wal-dir", "directory for the log; in --data-dir unless given"),
  text("name", "name of this member", "default"),
  text("initial-cluster", "all members, as NAME=PEER-URL with commas", "default=http://localhost:2380"),
  text("initial-cluster-token", "another one keeps members of the old cluster out", "etcd-cluster"),
  text("initial-advertise-peer-urls", "where the others reach this member", "http://localhost:2380"),
  yes("skip-hash-check", "take a file without checksum, copied from a data directory"),
];

/** Only etcdutl has the last two. */
export const etcdutlRestoreFlags: readonly Flag[] = [
  ...restoreFlags,
  whole("bump-revision", "go on at so many revisions after the newest"),
  yes("mark-compacted", "with --bump-revision: all older revisions count as compacted"),
];

/** What a command line said of `flags`; an empty text is none. */
export function restoreChoices(given: Given, flags: readonly Flag[]): RestoreFlags {
  const choice = ({ name, kind }: Flag) => (kind === "yes" ? given.yes(name) : given.text(name) || undefined);
  return Object.fromEntries(flags.map((flag) => [flag.name, choice(flag)]));
}
