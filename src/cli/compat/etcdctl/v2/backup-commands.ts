/** `backup`, and `import`, which etcd's own has not got any more. */
import { type Action, text, yes } from "../command.ts";

export const backup: Action = {
  name: "backup",
  takes: "",
  summary: "Make a data directory with all that a running member has: keys of v2 and v3, users, roles",
  flags: [
    text("data-dir", "the member's data directory; another member's is refused"),
    text("backup-dir", "directory to make"),
    text("backup-wal-dir", "directory for its log; in --backup-dir unless given"),
    text("wal-dir", "not needed"),
    yes("with-v3", "not needed: they are one store"),
  ],
  examples: [
    [
      "backup --data-dir /var/lib/etcd --backup-dir /backup/etcd",
      "etcd --data-dir /backup/etcd --force-new-cluster begins there",
    ],
  ],
  load: async () => (await import("./backup.ts")).handleBackup,
};

export const importCommand: Action = {
  name: "import",
  takes: "",
  summary: "Not there any more: snapshots of etcd 0.4 go through etcd 2",
  flags: [text("snap", "snapshot of etcd 0.4")],
  examples: [],
  load: async () => (await import("./import.ts")).handleImport,
};
