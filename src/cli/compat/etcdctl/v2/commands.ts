/** Every command of etcdctl's v2 command line. */
import { type Action, type Group, text, whole, yes } from "../command.ts";
import type { Flag } from "../flags.ts";
import { auth, member, role, user } from "./admin-commands.ts";
import { backup, importCommand } from "./backup-commands.ts";

const short = (letter: string, flag: Flag): Flag => ({ ...flag, short: letter });
const ttl = whole("ttl", "Time to live, in seconds");
const sort = yes("sort", "Sort the results by name");
const quorum = short("q", yes("quorum", "Read through a quorum instead of from the local member"));
const recursive = short("r", yes("recursive", "Include everything under the directory"));
const afterIndex = whole(
  "after-index",
  "Start with the first change after this index; 0 means new changes only",
);

const keys: readonly Action[] = [
  {
    name: "get",
    takes: "KEY",
    summary: "Print the value of a key",
    flags: [sort, quorum],
    examples: [["get /message", "Print the value of /message"]],
    load: async () => (await import("./key-handlers.ts")).handleGet,
  },
  {
    name: "ls",
    takes: "[KEY]",
    summary: "List a directory",
    flags: [recursive, yes("p", "Append a slash to directory names"), sort, quorum],
    examples: [["ls --recursive /", "List all keys except hidden ones"]],
    load: async () => (await import("./key-handlers.ts")).handleLs,
  },
  {
    name: "set",
    takes: "KEY [VALUE]",
    summary: "Set the value of a key; if VALUE is omitted, it is read from standard input",
    flags: [
      ttl,
      text("swap-with-value", "Set the key only if it has this value"),
      whole("swap-with-index", "Set the key only if it has this modified index"),
    ],
    examples: [
      ["set /message Hello --ttl 60", "Set a key that expires in one minute"],
      ["set -- /temperature -5", "Set a value that begins with a dash"],
    ],
    load: async () => (await import("./key-handlers.ts")).handleSet,
  },
  {
    name: "mk",
    takes: "KEY [VALUE]",
    summary: "Create a key; fails if it exists",
    flags: [yes("in-order", "Create an in-order key in the directory KEY"), ttl],
    examples: [["mk --in-order /queue job", "Append a value to a queue"]],
    load: async () => (await import("./key-handlers.ts")).handleMk,
  },
  {
    name: "update",
    takes: "KEY [VALUE]",
    summary: "Update the value of an existing key",
    flags: [ttl],
    examples: [["update /message Hi", "Update /message; fails if it does not exist"]],
    load: async () => (await import("./key-handlers.ts")).handleUpdate,
  },
  {
    name: "rm",
    takes: "KEY",
    summary: "Remove a key or a directory",
    flags: [
      yes("dir", "Also remove KEY if it is an empty directory"),
      recursive,
      text("with-value", "Remove the key only if it has this value"),
      whole("with-index", "Remove the key only if it has this modified index"),
    ],
    examples: [["rm --recursive /old", "Remove a directory and its contents"]],
    load: async () => (await import("./key-handlers.ts")).handleRm,
  },
];

const directories: readonly Action[] = [
  {
    name: "mkdir",
    takes: "KEY",
    summary: "Create a directory; fails if it exists",
    flags: [ttl],
    examples: [["mkdir /jobs", "Create the directory /jobs"]],
    load: async () => (await import("./key-handlers.ts")).handleMkdir,
  },
  {
    name: "setdir",
    takes: "KEY",
    summary: "Create a directory, replacing a key of the same name",
    flags: [ttl],
    examples: [["setdir /jobs --ttl 3600", "Create a directory that expires with its contents in one hour"]],
    load: async () => (await import("./key-handlers.ts")).handleSetdir,
  },
  {
    name: "updatedir",
    takes: "KEY",
    summary: "Update the TTL of a directory",
    flags: [ttl],
    examples: [["updatedir /jobs --ttl 3600", "Make the directory expire in one hour"]],
    load: async () => (await import("./key-handlers.ts")).handleUpdatedir,
  },
  {
    name: "rmdir",
    takes: "KEY",
    summary: "Remove an empty directory or a key",
    examples: [["rmdir /jobs", "Remove the directory /jobs"]],
    load: async () => (await import("./key-handlers.ts")).handleRmdir,
  },
];

const watching: readonly Action[] = [
  {
    name: "watch",
    takes: "KEY",
    summary: "Wait for the next change to a key and print it",
    flags: [short("f", yes("forever", "Keep watching until interrupted")), afterIndex, recursive],
    examples: [["watch --recursive --forever /", "Print every change in the store"]],
    load: async () => (await import("./watch.ts")).handleWatch,
  },
  {
    name: "exec-watch",
    takes: "KEY -- PROGRAM [WORD...]",
    summary: "Run a program for each change, passing the event in ETCD_WATCH_* variables",
    flags: [afterIndex, recursive],
    examples: [
      [
        "exec-watch --recursive /conf -- sh -c 'echo $ETCD_WATCH_KEY'",
        "Print each changed key under /conf until interrupted",
      ],
    ],
    load: async () => (await import("./exec-watch.ts")).handleExecWatch,
  },
];

const clusterHealth: Action = {
  name: "cluster-health",
  summary: "Check the health of each member",
  flags: [short("f", yes("forever", "Repeat the check every 10 seconds until interrupted"))],
  examples: [["cluster-health", "Check the cluster; exits with 5 unless all members are healthy"]],
  load: async () => (await import("./health.ts")).handleClusterHealth,
};

export const v2Root: Group = {
  name: "etcdctl",
  summary:
    "Read and write keys with etcd's v2 command line (ETCDCTL_API=2). Unset ETCDCTL_API for the v3 commands, which use the same keys.",
  examples: [
    ["set /message Hello", "Write a key"],
    [
      "--endpoints http://10.0.0.1:2379 cluster-health",
      "Check a remote cluster; global options go before the command",
    ],
  ],
  commands: [
    ...keys,
    ...directories,
    ...watching,
    clusterHealth,
    member,
    user,
    role,
    auth,
    backup,
    importCommand,
  ],
};
