/** `etcdctl lock` and `etcdctl elect`. */
import { type Action, whole, yes } from "../command.ts";

export const lock: Action = {
  name: "lock",
  takes: "NAME [PROGRAM ARGUMENTS]",
  summary: `Hold a lock until this is stopped, or while a program runs. The program finds the lock's key and revision in ETCD_LOCK_KEY and
ETCD_LOCK_REV. Flags of the program stand behind \`--\`.`,
  flags: [whole("ttl", "seconds after which the lock is free if this host dies", "10")],
  examples: [["lock backup -- tar -cf /backup/home.tar /home", "never twice at the same time"]],
  load: async () => (await import("./lock.ts")).handleLock,
};

export const elect: Action = {
  name: "elect",
  takes: "NAME [PROPOSAL]",
  summary: "Take part in an election until this is stopped, or follow who leads",
  flags: [{ ...yes("listen", "only follow"), short: "l" }],
  examples: [
    ["elect master $(hostname)", "prints once this host leads"],
    ["elect -l master", "prints whoever leads"],
  ],
  load: async () => (await import("./elect.ts")).handleElect,
};
