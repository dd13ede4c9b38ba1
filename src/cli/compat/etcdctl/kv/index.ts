/** Keys: get, put, del, txn, compaction, watch. */
import { type Action, text, whole, yes } from "../command.ts";

export const get: Action = {
  name: "get",
  takes: "KEY [RANGE_END]",
  summary: "Show a key, or the keys from KEY up to RANGE_END",
  flags: [
    yes("prefix", "all keys that begin with KEY"),
    yes("from-key", "all keys from KEY on"),
    yes("keys-only", "leave the values out"),
    yes("count-only", "only how many there are (fields form)"),
    yes("print-value-only", "leave the keys out (simple form)"),
    whole("limit", "at most so many; 0 is all"),
    whole("rev", "as it was at this revision; 0 is now"),
    whole("min-create-rev", "only keys created at this revision or later"),
    whole("max-create-rev", "only keys created at this revision or earlier"),
    whole("min-mod-rev", "only keys last modified at this revision or later"),
    whole("max-mod-rev", "only keys last modified at this revision or earlier"),
    text("order", "ASCEND or DESCEND"),
    text("sort-by", "KEY, VERSION, CREATE, MODIFY or VALUE"),
    text("consistency", "l: the newest; s: what the asked server knows", "l"),
  ],
  examples: [
    ["get greeting", "one key"],
    ["get --prefix /config/ --keys-only", "what is below a prefix"],
    ["get greeting --rev 7 -w json", "an old state, for programs"],
    ["get --prefix '' --count-only -w fields", "how many keys there are"],
  ],
  load: async () => (await import("./get.ts")).handleGet,
};

export const put: Action = {
  name: "put",
  takes: "KEY [VALUE]",
  summary: "Store a value; without VALUE it is read from standard input",
  flags: [
    text("lease", "the key goes with this lease (hexadecimal)", "0"),
    yes("prev-kv", "show what was there before"),
    yes("ignore-value", "leave the value as it is"),
    yes("ignore-lease", "leave the lease as it is"),
  ],
  examples: [
    ["put greeting hello", "a word"],
    ["put -- greeting -5", "a value that begins with a dash"],
    ["put banner < banner.txt", "a file"],
  ],
  load: async () => (await import("./put.ts")).handlePut,
};

export const del: Action = {
  name: "del",
  takes: "KEY [RANGE_END]",
  summary: "Delete a key, or the keys from KEY up to RANGE_END; says how many",
  flags: [
    yes("prefix", "all keys that begin with KEY"),
    yes("from-key", "all keys from KEY on"),
    yes("prev-kv", "show what was deleted"),
    yes("range", "confirm that RANGE_END is meant; optional"),
  ],
  examples: [["del --prefix /config/old/", "everything below a prefix"]],
  load: async () => (await import("./del.ts")).handleDel,
};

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
  load: async () => (await import("./watch.ts")).handleWatch,
};
