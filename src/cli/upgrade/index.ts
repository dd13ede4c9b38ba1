/** `agent upgrade`. */
import type { Action } from "../command.ts";
import {
  connectionOptions,
  explicitList,
  explicitSwitch,
  explicitValue,
  outputOption,
} from "../common-options.ts";

export const upgrade: Action = {
  name: "upgrade",
  positionals: "[file..]",
  summary: "Upgrade all hosts to a new executable, one at a time",
  options: {
    "dry-run": { type: "boolean", describe: "Check the files and the hosts, and change nothing" },
    detach: { type: "boolean", describe: "Return at once; the cluster continues by itself" },
    skip: explicitList("Leave this host as it is; repeatable"),
    timeout: explicitValue("Time for a restarted agent to become healthy before its host reverts", "60s"),
    "match-client": explicitSwitch("Upgrade to the version of this npm client, instead of naming files"),
    status: explicitSwitch("Show the latest upgrade"),
    follow: explicitSwitch("Wait for the latest upgrade, and print its progress"),
    continue: explicitSwitch("Continue a stopped upgrade"),
    cancel: explicitSwitch("Return the hosts of an unfinished upgrade to their original executables"),
    ...connectionOptions,
    ...outputOption,
  },
  examples: [
    ["upgrade agent-VERSION-linux-x64.gz", "Upgrade the cluster"],
    ["upgrade --match-client", "With the npm client, upgrade the cluster to the version of the client"],
    ["upgrade dist/agent dist/agent-arm64", "Upgrade a cluster with hosts of both architectures"],
    ["upgrade --status", "Show each host's state, and why the upgrade stopped"],
    ["upgrade --cancel", "Undo an upgrade that is running or has stopped"],
  ],
  load: async () => (await import("./handler.ts")).handleUpgrade,
};
