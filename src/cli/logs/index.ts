/** `agent logs`. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption, periodOptions } from "../common-options.ts";
import { projectOption } from "../project/index.ts";

const count = { type: "string", noVariable: true } as const;

export const logs: Action = {
  name: "logs",
  summary: "Show the logs of a project, a service, a replica or a unit from all hosts",
  positionals: "[name]",
  options: {
    follow: { alias: "f", type: "boolean", describe: "Keep printing new lines" },
    lines: {
      alias: "n",
      type: "string",
      describe: "Show only this many of the last lines",
      defaultDescription: "100, or all with --since or --grep",
    },
    ...periodOptions,
    grep: { type: "string", describe: "Show only lines that contain this text, in any case" },
    "after-context": { ...count, alias: "A", describe: "Lines to show after each match of --grep" },
    "before-context": { ...count, alias: "B", describe: "Lines to show before each match of --grep" },
    "context-lines": { ...count, alias: "C", describe: "Set both -A and -B" },
    system: { type: "boolean", describe: "Also show what systemd and podman log about starts and stops" },
    ...projectOption("Show all services of this project, or the named one of them"),
    ...outputOption,
    ...connectionOptions,
  },
  examples: [
    ["logs web -f", "Follow all replicas of a service"],
    ["logs web@3 --since 10m", "Show the last ten minutes of one replica"],
    ["logs -p shop --since 12h --until 6h --grep error", "Search last night's logs of a project"],
    ["logs web --grep exception -A 20", "Show each match with the stack trace that follows it"],
    ["logs hello.service -o json", "Show the log of a unit, with one JSON object per line"],
  ],
  load: async () => (await import("./handler.ts")).handleLogs,
};
