/** `agent logs`. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";
import { projectOption } from "../project/index.ts";

export const logs: Action = {
  name: "logs",
  summary: "Show the logs of a project, a service, a replica or a unit from all hosts",
  positionals: "[name]",
  options: {
    follow: { alias: "f", type: "boolean", describe: "Keep printing new lines" },
    lines: {
      alias: "n",
      type: "string",
      describe: "Number of earlier lines to show, up to 10000",
      defaultDescription: "100, or 10000 with --since",
    },
    since: {
      type: "string",
      describe:
        "Show only lines after a time such as 2026-03-01T12:00:00Z, or from the last duration such as 10m",
    },
    system: { type: "boolean", describe: "Also show what systemd and podman log about starts and stops" },
    ...projectOption("Show all services of this project, or the named one of them"),
    ...outputOption,
    ...connectionOptions,
  },
  examples: [
    ["logs web -f", "Follow all replicas of a service"],
    ["logs web@3 --since 10m", "Show the last ten minutes of one replica"],
    ["logs hello.service -o json", "Show the log of a unit, with one JSON object per line"],
  ],
  load: async () => (await import("./handler.ts")).handleLogs,
};
