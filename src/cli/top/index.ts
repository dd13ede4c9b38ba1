/** `agent top`. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";
import type { SortKey } from "./tables.ts";

const sortKeys: readonly SortKey[] = ["cpu", "memory", "disk", "network", "name"];

export const top: Action = {
  name: "top",
  summary: "Show the CPU, memory, disk and network usage of hosts, services or replicas",
  positionals: "[view] [name]",
  options: {
    project: {
      type: "string",
      alias: "p",
      describe: "Show only the services of this project",
      noVariable: true,
    },
    host: { type: "string", describe: "Show only this host and its replicas", noVariable: true },
    sort: {
      type: "string",
      choices: sortKeys,
      default: "cpu",
      describe: "Column to sort by",
      noVariable: true,
    },
    once: { type: "boolean", describe: "Print once, also on a terminal", noVariable: true },
    ...outputOption,
    ...connectionOptions,
  },
  examples: [
    ["top", "Show hosts and services, refreshed until Ctrl-C"],
    ["top hosts", "Show only the hosts"],
    ["top services --sort memory", "Show the services that use the most memory first"],
    ["top replicas web", "Show each replica of the service web"],
    ["top -o json", "Print all figures once"],
  ],
  load: async () => (await import("./handler.ts")).handleTop,
};
