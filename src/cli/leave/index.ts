/** `agent leave`: one host leaves its cluster in order. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";

export const leave: Action = {
  name: "leave",
  summary: "Move a host's units to other hosts, then stop its agent",
  options: {
    ...connectionOptions,
    ...outputOption,
    endpoint: { ...connectionOptions.endpoint, describe: "Client URL of the agent that should leave" },
  },
  examples: [
    ["leave", "Move the units off this host and stop its agent"],
    ["leave --endpoint http://10.0.0.2:2379", "Move the units off 10.0.0.2 and stop its agent"],
  ],
  load: async () => (await import("./handler.ts")).handleLeave,
};
