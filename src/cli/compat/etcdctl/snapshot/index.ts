/** `etcdctl snapshot`. */
import type { Group } from "../command.ts";
import { restoreFlags } from "./restore-flags.ts";

export const snapshot: Group = {
  name: "snapshot",
  summary: "Save the store to a file, look at such a file, restore it",
  flags: [],
  examples: [["snapshot save backup.db", "everything at one moment"]],
  commands: [
    {
      name: "save",
      takes: "FILE",
      summary: "Save the store at one moment",
      flags: [],
      examples: [["--endpoints 10.0.0.2:2379 snapshot save backup.db", "from one server"]],
      load: async () => (await import("./save.ts")).handleSave,
    },
    {
      name: "status",
      takes: "FILE",
      summary: "Hash, revision, number of keys and size of a saved snapshot",
      flags: [],
      examples: [["snapshot status backup.db -w table", "as a table"]],
      load: async () => (await import("./status.ts")).handleStatus,
    },
    {
      name: "restore",
      takes: "FILE",
      summary: "Make the data directory of a member of a new cluster",
      flags: restoreFlags,
      examples: [
        [
          "snapshot restore backup.db --name m1 --initial-cluster m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380 " +
            "--initial-advertise-peer-urls http://10.0.0.1:2380",
          "one of two; the same file on each",
        ],
      ],
      load: async () => (await import("./restore.ts")).handleRestore,
    },
  ],
};
