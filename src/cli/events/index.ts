/** `agent events`. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";
import { projectOption } from "../project/index.ts";

export const events: Action = {
  name: "events",
  positionals: "[service]",
  summary: "Show what the service controller did, and why",
  options: {
    follow: { type: "boolean", alias: "f", describe: "Keep printing events as they happen" },
    ...projectOption("Show all services of this project, or the named one of them"),
    ...outputOption,
    ...connectionOptions,
  },
  examples: [
    ["events", "Print the recent events of all services"],
    ["events web -f -o json", "Follow one service, as one JSON object per line"],
  ],
  load: async () => (await import("./handler.ts")).handleEvents,
};
