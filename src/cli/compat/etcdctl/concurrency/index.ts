/** `etcdctl lock` and `etcdctl elect`. */
import { type Action, whole, yes } from "../command.ts";

export const lock: Action = {
  name: "lock",
  takes: "NAME [PROGRAM ARGUMENTS]",
  summary: `Hold a lock until interrupted, or while a program runs

The program gets the lock's key and revision in ETCD_LOCK_KEY and ETCD_LOCK_REV.
Put \`--\` before a program that takes flags.`,
  flags: [whole("ttl", "Session TTL in seconds; the lock is released this long after its holder dies", "10")],
  examples: [["lock backup -- tar -cf /backup/home.tar /home", "Run a backup while holding the lock"]],
  load: async () => (await import("./lock.ts")).handleLock,
};

export const elect: Action = {
  name: "elect",
  takes: "NAME [PROPOSAL]",
  summary: "Campaign in a leader election until interrupted, or observe its leader",
  flags: [{ ...yes("listen", "Observe the election without campaigning"), short: "l" }],
  examples: [
    ["elect master $(hostname)", "Campaign, and print the proposal once elected"],
    ["elect -l master", "Print each new leader"],
  ],
  load: async () => (await import("./elect.ts")).handleElect,
};
