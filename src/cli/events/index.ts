/** `agent events`. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption, periodOptions } from "../common-options.ts";
import { projectOption } from "../project/index.ts";

export const events: Action = {
  name: "events",
  positionals: "[service]",
  summary: "Show who changed what, which problems came and went, and what the controller did",
  options: {
    follow: { type: "boolean", alias: "f", describe: "Keep printing events as they happen" },
    ...periodOptions,
    kind: { type: "string", noVariable: true, describe: "Show only these kinds, such as change,problem" },
    short: { type: "boolean", noVariable: true, describe: "Omit routine events; the default on a terminal" },
    verbose: { type: "boolean", noVariable: true, describe: "Show every event, also on a terminal" },
    ...projectOption("Show all services of this project, or the named one of them"),
    ...outputOption,
    ...connectionOptions,
  },
  examples: [
    ["events", "Print the recent events of the cluster"],
    ["events --since 'yesterday 18:00' --short", "See what happened last night"],
    ["events web -f -o json", "Follow one service, as one JSON object per line"],
  ],
  load: async () => (await import("./handler.ts")).handleEvents,
};
