import { type Action, flagsOf, whole, yes } from "../command.ts";

export const txn: Action = {
  name: "txn",
  summary: `Run a transaction from standard input

The input has three sections: the conditions, the requests to run if all hold, and the requests to run otherwise.
End each section with an empty line. A condition compares version, create, mod, value or lease:
  mod("greeting") > "0"`,
  flags: [{ ...yes("interactive", "Prompt for each section"), short: "i" }],
  examples: [["txn -i", "Enter a transaction interactively"]],
  load: async () => (await import("./txn.ts")).handleTxn,
};

export const compaction: Action = {
  name: "compaction",
  takes: "REVISION",
  summary: "Discard the key history before a revision",
  flags: [yes("physical", "Wait until the old revisions are physically removed")],
  examples: [["compaction 1234", "Discard all revisions before 1234"]],
  load: async () => (await import("./compaction.ts")).handleCompaction,
};

export const watch: Action = {
  name: "watch",
  takes: "[KEY [RANGE_END]] [-- PROGRAM ARGUMENTS]",
  summary: `Print changes to keys as they happen, and optionally run a program for each

KEY and RANGE_END default to ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END.
The program gets ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE.`,
  flags: [
    { ...yes("interactive", "Read `watch ...` and `progress` commands from standard input"), short: "i" },
    yes("prefix", "Watch all keys with the prefix KEY"),
    whole("rev", "Revision to start from; 0 means new changes only"),
    yes("prev-kv", "Also print the previous key-value pair"),
    yes("progress-notify", "Request periodic progress notifications"),
  ],
  examples: [
    ["watch --prefix /config/", "Watch a prefix until interrupted"],
    ["watch greeting -- sh -c 'echo $ETCD_WATCH_VALUE'", "Run a program for each change"],
  ],
  load: async () => (await import("./watch.ts")).watchHandler(flagsOf([watch])),
};
