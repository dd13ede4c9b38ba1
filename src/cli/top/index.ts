/** `agent top`. */
import type { Action } from "../command.ts";
import { connectionOptions, explicitSwitch, explicitValue, outputOption } from "../common-options.ts";
import { projectOption } from "../project/index.ts";
import type { SortKey } from "./tables.ts";

const sortKeys: readonly SortKey[] = ["cpu", "memory", "disk", "network", "name"];

export const top: Action = {
  name: "top",
  summary: "Show the CPU, memory, disk and network usage of hosts, services or replicas",
  positionals: "[view] [name]",
  options: {
    ...projectOption("Show only the services of this project"),
    host: explicitValue("Show only this host and its replicas"),
    sort: {
      type: "string",
      choices: sortKeys,
      default: "cpu",
      describe: "Column to sort by",
      noVariable: true,
    },
    once: explicitSwitch("Print once, also on a terminal"),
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
