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
    ...projectOption("Show all services of this project, or the named one of them"),
    ...outputOption,
    ...connectionOptions,
  },
  examples: [
    ["events", "Print the recent events of the cluster"],
    ["events --since 12h --until 6h", "See what happened last night"],
    ["events web -f -o json", "Follow one service, as one JSON object per line"],
  ],
  load: async () => (await import("./handler.ts")).handleEvents,
};
