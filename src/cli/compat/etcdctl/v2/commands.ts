/** Every command of etcdctl's v2 command line. */
import { type Action, type Group, text, whole, yes } from "../command.ts";
import type { Flag } from "../flags.ts";
import { auth, member, role, user } from "./admin-commands.ts";
import { backup, importCommand } from "./backup-commands.ts";

const short = (letter: string, flag: Flag): Flag => ({ ...flag, short: letter });
const ttl = whole("ttl", "seconds until it goes by itself");
const sort = yes("sort", "in the order of names");
const quorum = short("q", yes("quorum", "what a majority of the members knows, not this one alone"));
const recursive = short("r", yes("recursive", "with all that is below it"));
const afterIndex = whole("after-index", "begin with the first change after this index; 0: now");

const keys: readonly Action[] = [
  {
    name: "get",
    takes: "KEY",
    summary: "Show the value of a key",
    flags: [sort, quorum],
    examples: [["get /message", "the value alone"]],
    load: async () => (await import("./get.ts")).handleGet,
  },
  {
    name: "ls",
    takes: "[KEY]",
    summary: "List a directory",
    flags: [recursive, yes("p", "a slash behind the names of directories"), sort, quorum],
    examples: [["ls --recursive /", "all keys that are not hidden"]],
    load: async () => (await import("./ls.ts")).handleLs,
  },
  {
    name: "set",
    takes: "KEY [VALUE]",
    summary: "Set the value of a key; without VALUE from standard input",
    flags: [
      ttl,
      text("swap-with-value", "only if this is the value"),
      whole("swap-with-index", "only if the last change was this one"),
    ],
    examples: [
      ["set /message Hello --ttl 60", "for a minute"],
      ["set -- /temperature -5", "a value that begins with a dash"],
    ],
    load: async () => (await import("./set.ts")).handleSet,
  },
  {
    name: "mk",
    takes: "KEY [VALUE]",
    summary: "Make a key that is not there yet",
    flags: [yes("in-order", "KEY is a directory; make the next key in it"), ttl],
    examples: [["mk --in-order /queue job", "put something at the end of a queue"]],
    load: async () => (await import("./mk.ts")).handleMk,
  },
  {
    name: "update",
    takes: "KEY [VALUE]",
    summary: "Change the value of a key that is there",
    flags: [ttl],
    examples: [["update /message Hi", "and not make it by mistake"]],
    load: async () => (await import("./update.ts")).handleUpdate,
  },
  {
    name: "rm",
    takes: "KEY",
    summary: "Remove a key or a directory",
    flags: [
      yes("dir", "also if it is an empty directory"),
      recursive,
      text("with-value", "only if this is the value"),
      whole("with-index", "only if the last change was this one"),
    ],
    examples: [["rm --recursive /old", "a directory with all that is in it"]],
    load: async () => (await import("./rm.ts")).handleRm,
  },
];

const directories: readonly Action[] = [
  {
    name: "mkdir",
    takes: "KEY",
    summary: "Make a directory that is not there yet",
    flags: [ttl],
    examples: [["mkdir /jobs", ""]],
    load: async () => (await import("./directory.ts")).handleMkdir,
  },
  {
    name: "setdir",
    takes: "KEY",
    summary: "Make a directory, in place of a key if there is one",
    flags: [ttl],
    examples: [["setdir /jobs --ttl 3600", "for an hour, with all that comes into it"]],
    load: async () => (await import("./directory.ts")).handleSetdir,
  },
  {
    name: "updatedir",
    takes: "KEY",
    summary: "Give a directory another time to live",
    flags: [ttl],
    examples: [["updatedir /jobs --ttl 3600", "an hour from now"]],
    load: async () => (await import("./directory.ts")).handleUpdatedir,
  },
  {
    name: "rmdir",
    takes: "KEY",
    summary: "Remove an empty directory, or a key",
    flags: [],
    examples: [["rmdir /jobs", ""]],
    load: async () => (await import("./rm.ts")).handleRmdir,
  },
];

const watching: readonly Action[] = [
  {
    name: "watch",
    takes: "KEY",
    summary: "Show the next change of a key",
    flags: [short("f", yes("forever", "go on until control-C")), afterIndex, recursive],
    examples: [["watch --recursive --forever /", "all that happens"]],
    load: async () => (await import("./watch.ts")).handleWatch,
  },
  {
    name: "exec-watch",
    takes: "KEY -- PROGRAM [WORD...]",
    summary: "Run a program for each change, which is in its variables ETCD_WATCH_*",
    flags: [afterIndex, recursive],
    examples: [["exec-watch --recursive /conf -- sh -c 'echo $ETCD_WATCH_KEY'", "until control-C"]],
    load: async () => (await import("./exec-watch.ts")).handleExecWatch,
  },
];

const clusterHealth: Action = {
  name: "cluster-health",
  takes: "",
  summary: "Ask each member whether it is well",
  flags: [short("f", yes("forever", "again every 10 seconds, until control-C"))],
  examples: [["cluster-health", "exit code 5 unless all are"]],
  load: async () => (await import("./health.ts")).handleClusterHealth,
};

export const v2Root: Group = {
  name: "etcdctl",
  summary:
    "The v2 commands (ETCDCTL_API=2) of the key-value store. Without ETCDCTL_API there are the v3 ones, on the same keys.",
  flags: [],
  examples: [
    ["set /message Hello", "store a key"],
    ["--endpoints http://10.0.0.1:2379 cluster-health", "flags of the program stand before the command"],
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
