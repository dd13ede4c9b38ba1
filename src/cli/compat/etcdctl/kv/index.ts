import { type Action, whole, yes } from "../command.ts";

export const txn: Action = {
  name: "txn",
  takes: "",
  summary: `Several requests as one, read from standard input: conditions, then what to do if all hold, then what to do
otherwise. Each part is lines, and ends with an empty one. A condition compares version, create, mod, value or lease:
  mod("greeting") > "0"`,
  flags: [{ ...yes("interactive", "say which part comes next"), short: "i" }],
  examples: [["txn -i", "type it in"]],
  load: async () => (await import("./txn.ts")).handleTxn,
};

export const compaction: Action = {
  name: "compaction",
  takes: "REVISION",
  summary: "Forget what was before a revision",
  flags: [yes("physical", "wait until the room is free")],
  examples: [["compaction 1234", "older revisions cannot be read any more"]],
  load: async () => (await import("./compaction.ts")).handleCompaction,
};

export const watch: Action = {
  name: "watch",
  takes: "[KEY [RANGE_END]] [-- PROGRAM ARGUMENTS]",
  summary: `Show changes as they happen, and run a program for each. ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END stand in for the
words. The program finds the event in ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE.`,
  flags: [
    { ...yes("interactive", "read `watch ...` and `progress` lines from standard input"), short: "i" },
    yes("prefix", "all keys that begin with KEY"),
    whole("rev", "from this revision on; 0 is from now on"),
    yes("prev-kv", "show what was there before"),
    yes("progress-notify", "request periodic progress notifications"),
  ],
  examples: [
    ["watch --prefix /config/", "until it is stopped"],
    ["watch greeting -- sh -c 'echo $ETCD_WATCH_VALUE'", "a program for every change"],
  ],
  load: async () => (await import("./watch.ts")).watchHandler(watch.flags),
};
