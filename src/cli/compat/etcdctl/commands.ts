/** Every command of etcdctl's v3 command line. */
import { auth } from "./auth/index.ts";
import { role } from "./auth/role-index.ts";
import { user } from "./auth/user-index.ts";
import { check } from "./check/index.ts";
import { alarm, defrag, downgrade, endpoint, member, moveLeader } from "./cluster/index.ts";
import type { Group } from "./command.ts";
import { elect, lock } from "./concurrency/index.ts";
import { compaction, txn, watch } from "./kv/index.ts";
import { del, get, put } from "./kv/single-requests.ts";
import { lease } from "./lease/index.ts";
import { makeMirror } from "./mirror/index.ts";
import { completion, help, migrate, options, version } from "./program/index.ts";
import { snapshot } from "./snapshot/index.ts";

export const rootCommand: Group = {
  name: "etcdctl",
  summary: "Read and write keys and manage the cluster, with etcd's v3 command line.",
  examples: [
    ["put greeting hello", "Write a key"],
    ["get --prefix '' --keys-only", "List all keys"],
    [
      "--endpoints http://10.0.0.1:2379,http://10.0.0.2:2379 endpoint status -w table",
      "Show the status of two servers",
    ],
    ["help lease grant", "Show the help of a command"],
  ],
  commands: [
    get,
    put,
    del,
    txn,
    compaction,
    watch,
    lease,
    endpoint,
    member,
    moveLeader,
    alarm,
    defrag,
    downgrade,
    snapshot,
    makeMirror,
    migrate,
    lock,
    elect,
    auth,
    user,
    role,
    check,
    completion(() => rootCommand),
    version,
    options(() => rootCommand),
    help,
  ],
};
