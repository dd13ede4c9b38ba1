/** `backup`, and `import`, which etcd's own has not got any more. */
import { type Action, text, yes } from "../command.ts";

export const backup: Action = {
  name: "backup",
  summary: "Back up a running member's v2 and v3 keys, users and roles to a new data directory",
  flags: [
    text("data-dir", "Path to the member's data directory; it must belong to the cluster at --endpoints"),
    text("backup-dir", "Path to the backup directory to create"),
    text("backup-wal-dir", "Path to the backup's write-ahead log directory (default: inside --backup-dir)"),
    text("wal-dir", "No effect"),
    yes("with-v3", "No effect: v3 keys are always included"),
  ],
  examples: [
    [
      "backup --data-dir /var/lib/etcd --backup-dir /backup/etcd",
      "Create a backup; start from it with etcd --data-dir /backup/etcd --force-new-cluster",
    ],
  ],
  load: async () => (await import("./backup.ts")).handleBackup,
};

export const importCommand: Action = {
  name: "import",
  summary: "Not supported; use etcdctl 2.3 to import etcd 0.4 snapshots",
  flags: [text("snap", "Path to an etcd 0.4 snapshot")],
  examples: [],
  load: async () => (await import("./import.ts")).handleImport,
};
