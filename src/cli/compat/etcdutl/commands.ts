/** The commands of `etcdutl`, which work on files and ask no server. */
import { type Group, text, whole, yes } from "../etcdctl/command.ts";
import type { Flag } from "../etcdctl/flags.ts";
import { etcdutlRestoreFlags } from "../etcdctl/snapshot/restore-flags.ts";

export const formFlag: Flag = {
  ...text("write-out", "Output format: simple, json, fields, table", "simple"),
  short: "w",
};

export const rootCommand: Group = {
  name: "etcdutl",
  summary: "Work offline on snapshots and on the data directory of a stopped member.",
  flags: [formFlag],
  examples: [["snapshot status backup.db -w table", "Show the status of a snapshot"]],
  commands: [
    {
      name: "snapshot",
      summary: "Inspect and restore snapshots",
      examples: [["snapshot restore backup.db --data-dir data", "Restore a one-member cluster"]],
      commands: [
        {
          name: "status",
          takes: "FILE",
          summary: "Show the hash, revision, key count and size of a snapshot file",
          examples: [["snapshot status backup.db -w json", "Print the status as JSON"]],
          load: async () => (await import("./snapshot.ts")).handleStatus,
        },
        {
          name: "restore",
          takes: "FILE",
          summary: "Restore a snapshot into a data directory for a member of a new cluster",
          flags: etcdutlRestoreFlags,
          examples: [
            [
              "snapshot restore backup.db --bump-revision 1000000000 --mark-compacted",
              "Restore with a higher revision, so that Kubernetes invalidates its caches",
            ],
          ],
          load: async () => (await import("./snapshot.ts")).handleRestore,
        },
      ],
    },
    {
      name: "defrag",
      summary: "Release the disk space of deleted data",
      flags: [text("data-dir", "Path to the data directory of a stopped member")],
      examples: [["defrag --data-dir default.etcd", "Defragment a stopped member"]],
      load: async () => (await import("./data-directory.ts")).handleDefrag,
    },
    {
      name: "hashkv",
      takes: "FILE",
      summary: "Print a hash of the key history, to compare with other members",
      flags: [whole("rev", "Highest revision to hash; 0 means the latest")],
      examples: [
        ["hashkv default.etcd", "Hash the data directory of a stopped member"],
        ["hashkv backup.db --rev 1000", "Hash a snapshot up to revision 1000"],
      ],
      load: async () => (await import("./data-directory.ts")).handleHashKv,
    },
    {
      name: "migrate",
      summary: "Not needed: newer releases read the data directories of older ones",
      flags: [
        text("data-dir", "Path to the data directory"),
        text("target-version", "Version to migrate to"),
        yes("force", "Migrate even if data would be lost"),
      ],
      examples: [],
      load: async () => (await import("./data-directory.ts")).handleMigrate,
    },
    {
      name: "version",
      summary: "Print the version",
      examples: [],
      load: async () => (await import("./version.ts")).handleVersion,
    },
  ],
};
