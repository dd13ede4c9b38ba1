/** `etcdctl snapshot`. */
import type { Group } from "../command.ts";
import { restoreFlags } from "./restore-flags.ts";

export const snapshot: Group = {
  name: "snapshot",
  summary: "Save, inspect and restore snapshots",
  examples: [["snapshot save backup.db", "Save a snapshot to backup.db"]],
  commands: [
    {
      name: "save",
      takes: "FILE",
      summary: "Save a point-in-time snapshot of the store to a file",
      examples: [["--endpoints 10.0.0.2:2379 snapshot save backup.db", "Save a snapshot from one server"]],
      load: async () => (await import("./save.ts")).handleSave,
    },
    {
      name: "status",
      takes: "FILE",
      summary: "Show the hash, revision, key count and size of a snapshot file",
      examples: [["snapshot status backup.db -w table", "Print the status as a table"]],
      load: async () => (await import("./status.ts")).handleStatus,
    },
    {
      name: "restore",
      takes: "FILE",
      summary: "Restore a snapshot into a data directory for a member of a new cluster",
      flags: restoreFlags,
      examples: [
        [
          "snapshot restore backup.db --name m1 --initial-cluster m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380 " +
            "--initial-advertise-peer-urls http://10.0.0.1:2380",
          "Restore one of two members; use the same snapshot on each",
        ],
      ],
      load: async () => (await import("./restore.ts")).handleRestore,
    },
  ],
};
