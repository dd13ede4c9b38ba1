/** `agent status`: the cluster on one screen. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";

export const status: Action = {
  name: "status",
  summary: "Show problems, projects and hosts",
  options: {
    ...connectionOptions,
    ...outputOption,
    verbose: {
      type: "boolean",
      noVariable: true,
      describe: "Also list members, machines, units and subnets, as in a pipe",
    },
    check: { type: "boolean", describe: "Exit with code 1 if the cluster has no leader or a host is down" },
    "check-all": {
      type: "boolean",
      describe: "Like --check, and also exit with code 1 if there is any problem",
    },
  },
  examples: [
    ["status", "Print the status as tables"],
    ["status --check", "Use the exit code for monitoring"],
    ["status --check-all", "Also fail for a service that is down, a failed backup or a filling disk"],
    ["status -o json", "Print the status as JSON"],
    ["status --endpoint http://10.0.0.2:2379", "Show the status as seen by another agent"],
  ],
  load: async () => (await import("./handler.ts")).handleStatus,
};
