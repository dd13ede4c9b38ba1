/** The commands get, put and del. `txn` accepts the same lines as its requests. */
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
