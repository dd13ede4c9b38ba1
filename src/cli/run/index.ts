/** `agent run`: one agent of a cluster. */

import type { Action } from "../command.ts";
import { jsonOption } from "../common-options.ts";
import { runOptions } from "./options.ts";

export const run: Action = {
  name: "run",
  summary: "Run an agent in the foreground",
  options: {
    ...runOptions,
    output: {
      ...jsonOption("Log one JSON object per line, whatever --log-format says").output,
      group: "Monitoring",
    },
  },
  examples: [
    ["run", "Run a one-member cluster on loopback, with data in ./data"],
    [
      "run --name h1 --initial-cluster h1=http://10.0.0.1:2380,h2=http://10.0.0.2:2380,h3=http://10.0.0.3:2380",
      "Run one of three servers; use the same --initial-cluster on each",
    ],
    [
      "run --name h1 --initial-advertise-peer-urls http://10.0.0.1:2380 --discovery http://disc:2379/v2/keys/discovery/TOKEN",
      "Find the other servers through a discovery service",
    ],
    [
      "run --role worker --servers http://10.0.0.1:2379,http://10.0.0.2:2379",
      "Run a worker, which is not a raft member",
    ],
    ["run --etcd-endpoints http://10.0.0.1:2379", "Use an existing etcd cluster as the store"],
  ],
  load: async () => (await import("./handler.ts")).handleRun,
};
