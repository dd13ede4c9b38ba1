/** The commands of `etcdutl`, which work on files and ask no server. */
import { type Group, text, whole, yes } from "../etcdctl/command.ts";
import type { Flag } from "../etcdctl/flags.ts";
import { etcdutlRestoreFlags } from "../etcdctl/snapshot/restore-flags.ts";

export const formFlag: Flag = {
  name: "write-out",
  short: "w",
  kind: "text",
  initial: "simple",
  describe: "form of the answer: simple, json, fields, table",
};

export const rootCommand: Group = {
  name: "etcdutl",
  summary: "Works on the files of a member that does not run, and on snapshots.",
  flags: [formFlag],
  examples: [["snapshot status backup.db -w table", "what a snapshot holds"]],
  commands: [
    {
      name: "snapshot",
      summary: "Look at a saved snapshot, restore it",
      flags: [],
      examples: [["snapshot restore backup.db --data-dir data", "a cluster of one"]],
      commands: [
        {
          name: "status",
          takes: "FILE",
          summary: "Hash, revision, number of keys and size of a saved snapshot",
          flags: [],
          examples: [["snapshot status backup.db -w json", "for programs"]],
          load: async () => (await import("./snapshot.ts")).handleStatus,
        },
        {
          name: "restore",
          takes: "FILE",
          summary: "Make the data directory of a member of a new cluster",
          flags: etcdutlRestoreFlags,
          examples: [
            [
              "snapshot restore backup.db --bump-revision 1000000000 --mark-compacted",
              "for Kubernetes, whose caches notice",
            ],
          ],
          load: async () => (await import("./snapshot.ts")).handleRestore,
        },
      ],
    },
    {
      name: "defrag",
      takes: "",
      summary: "Give the space of deleted rows back to the file system",
      flags: [text("data-dir", "data directory of a member that does not run")],
      examples: [["defrag --data-dir default.etcd", "while the member is stopped"]],
      load: async () => (await import("./data-directory.ts")).handleDefrag,
    },
    {
      name: "hashkv",
      takes: "FILE",
      summary: "Hash of the key history, to be compared with other members'",
      flags: [whole("rev", "newest revision to count; 0: all")],
      examples: [
        ["hashkv default.etcd", "of a member that does not run"],
        ["hashkv backup.db --rev 1000", "of a snapshot"],
      ],
      load: async () => (await import("./data-directory.ts")).handleHashKv,
    },
    {
      name: "migrate",
      takes: "",
      summary: "Not needed: a newer release reads the files of older ones",
      flags: [
        text("data-dir", "data directory"),
        text("target-version", "release to migrate to"),
        yes("force", "go on in spite of losses"),
      ],
      examples: [],
      load: async () => (await import("./data-directory.ts")).handleMigrate,
    },
    {
      name: "version",
      takes: "",
      summary: "Show the version",
      flags: [],
      examples: [],
      load: async () => (await import("./version.ts")).handleVersion,
    },
  ],
};
