/** `agent snapshot`: the whole store as one file, and back (etcd.md 17.7). */
import type { Options } from "yargs";
import type { Group } from "../command.ts";
import { outputOption, storeConnectionOptions } from "../common-options.ts";

const writeOut: Readonly<Record<string, Options>> = {
  "write-out": {
    alias: ["w", "output", "o"],
    type: "string",
    choices: ["simple", "table", "json", "fields"],
    default: "simple",
    describe: "Output format",
  },
};

/** Those of `agent run` mean the same there. */
const restoreOptions: Readonly<Record<string, Options>> = {
  name: { type: "string", describe: "Name of this member", defaultDescription: "the host name" },
  "data-dir": {
    type: "string",
    describe: "Path to the data directory to create",
    defaultDescription: "./data",
  },
  "wal-dir": {
    type: "string",
    describe: "Path to a dedicated write-ahead log directory to create",
    defaultDescription: "inside --data-dir",
  },
  "initial-cluster": {
    type: "string",
    describe: "Members of the new cluster, as NAME=PEER_URL,NAME=PEER_URL",
  },
  "initial-cluster-token": {
    type: "string",
    describe: "Token of the new cluster; a new token keeps members of the old cluster out",
    defaultDescription: "etcd-cluster",
  },
  "initial-advertise-peer-urls": {
    type: "string",
    describe: "Comma-separated peer URLs that other members use to reach this one",
  },
  "skip-hash-check": {
    type: "boolean",
    describe: "Accept a file without a checksum, such as one copied from a data directory",
  },
  "bump-revision": {
    type: "string",
    describe:
      "Amount to add to the latest revision, so that clients never see a revision reused; requires --mark-compacted",
  },
  "mark-compacted": {
    type: "boolean",
    describe: "Mark all earlier revisions as compacted; requires --bump-revision",
  },
};

export const snapshot: Group = {
  name: "snapshot",
  summary: "Save, inspect and restore snapshots",
  examples: [["snapshot save backup.db", "Save a snapshot in etcd's format"]],
  commands: [
    {
      name: "save",
      positionals: "<file>",
      summary: "Save a point-in-time snapshot of the store, in etcd's format",
      options: {
        ...storeConnectionOptions,
        ...outputOption,
        format: { type: "string", choices: ["etcd"], default: "etcd", describe: "Snapshot file format" },
      },
      examples: [["snapshot save backup.db", "Save a snapshot from the local agent"]],
      load: async () => (await import("./save.ts")).handleSave,
    },
    {
      name: "status",
      positionals: "<file>",
      summary: "Show the hash, revision, key count and size of a snapshot file",
      options: writeOut,
      examples: [["snapshot status backup.db -w table", "Print the status as a table"]],
      load: async () => (await import("./status.ts")).handleStatus,
    },
    {
      name: "restore",
      positionals: "<file>",
      summary: "Restore a snapshot into a data directory for a member of a new cluster",
      options: { ...restoreOptions, ...outputOption },
      examples: [
        ["snapshot restore backup.db --data-dir data", "Restore a one-member cluster"],
        [
          "snapshot restore backup.db --name h1 --data-dir data --initial-cluster-token again --initial-cluster " +
            "h1=http://10.0.0.1:2380,h2=http://10.0.0.2:2380,h3=http://10.0.0.3:2380",
          "Restore one of three members; use the same snapshot on each",
        ],
      ],
      load: async () => (await import("./restore.ts")).handleRestore,
    },
  ],
};
