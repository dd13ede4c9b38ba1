/** `agent run`: one agent of a cluster. */

import { runOptions } from "../../config/flags.ts";
import type { Action } from "../command.ts";

export const run: Action = {
  name: "run",
  positionals: "",
  summary: "Run one agent of a cluster, in the foreground",
  options: runOptions,
  examples: [
    ["run", "a cluster of one, data in ./data, on loopback only"],
    [
      "run --name h1 --initial-cluster h1=http://10.0.0.1:2380,h2=http://10.0.0.2:2380,h3=http://10.0.0.3:2380",
      "one of three servers; the same flag on each",
    ],
    [
      "run --name h1 --initial-advertise-peer-urls http://10.0.0.1:2380 --discovery http://disc:2379/v2/keys/discovery/TOKEN",
      "one of the servers that find each other at a discovery service",
    ],
    ["run --role worker --servers http://10.0.0.1:2379,http://10.0.0.2:2379", "a host without a raft member"],
    ["run --etcd-endpoints http://10.0.0.1:2379", "use an etcd cluster that runs already"],
  ],
  load: async () => (await import("./handler.ts")).handleRun,
};
