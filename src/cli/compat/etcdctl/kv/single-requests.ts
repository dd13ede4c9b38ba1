/** The commands get, put and del. `txn` accepts the same lines as its requests. */
import { type Action, text, whole, yes } from "../command.ts";

export const get: Action = {
  name: "get",
  takes: "KEY [RANGE_END]",
  summary: "Read a key, or the range from KEY to RANGE_END",
  flags: [
    yes("prefix", "Read all keys with the prefix KEY"),
    yes("from-key", "Read all keys greater than or equal to KEY"),
    yes("keys-only", "Print keys without their values"),
    yes("count-only", "Print only the number of keys; requires -w fields"),
    yes("print-value-only", "Print values without their keys; requires -w simple"),
    whole("limit", "Maximum number of keys; 0 means no limit"),
    whole("rev", "Revision to read at; 0 means the latest"),
    whole("min-create-rev", "Return only keys created at or after this revision"),
    whole("max-create-rev", "Return only keys created at or before this revision"),
    whole("min-mod-rev", "Return only keys last modified at or after this revision"),
    whole("max-mod-rev", "Return only keys last modified at or before this revision"),
    text("order", "Sort order: ASCEND or DESCEND"),
    text("sort-by", "Field to sort by: KEY, VERSION, CREATE, MODIFY or VALUE"),
    text("consistency", "Read consistency: l (linearizable) or s (serializable, may be stale)", "l"),
    yes("stream", "No effect: the keys are read in one response"),
  ],
  examples: [
    ["get greeting", "Read one key"],
    ["get --prefix /config/ --keys-only", "List the keys under a prefix"],
    ["get greeting --rev 7 -w json", "Read a key at revision 7, as JSON"],
    ["get --prefix '' --count-only -w fields", "Count all keys"],
  ],
  load: async () => (await import("./handlers.ts")).handleGet,
};

export const put: Action = {
  name: "put",
  takes: "KEY [VALUE]",
  summary: "Write a key; if VALUE is omitted, it is read from standard input",
  flags: [
    text("lease", "Hexadecimal ID of the lease to attach the key to", "0"),
    yes("prev-kv", "Print the previous key-value pair"),
    yes("ignore-value", "Keep the key's current value"),
    yes("ignore-lease", "Keep the key's current lease"),
  ],
  examples: [
    ["put greeting hello", "Write a key"],
    ["put -- greeting -5", "Write a value that begins with a dash"],
    ["put banner < banner.txt", "Write the contents of a file"],
  ],
  load: async () => (await import("./handlers.ts")).handlePut,
};

export const del: Action = {
  name: "del",
  takes: "KEY [RANGE_END]",
  summary: "Delete a key, or the range from KEY to RANGE_END, and print the number deleted",
  flags: [
    yes("prefix", "Delete all keys with the prefix KEY"),
    yes("from-key", "Delete all keys greater than or equal to KEY"),
    yes("prev-kv", "Print the deleted key-value pairs"),
    yes("range", "Confirm a range deletion; optional"),
  ],
  examples: [["del --prefix /config/old/", "Delete all keys under a prefix"]],
  load: async () => (await import("./handlers.ts")).handleDel,
};
