/** `agent operation`. */
import type { Action, Group } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";
import { projectOption } from "../project/index.ts";

const options: Action["options"] = { ...outputOption, ...connectionOptions };

export const operation: Group = {
  name: "operation",
  summary: "List, follow and cancel deploys, moves, backups and other long commands",
  examples: [
    ["operation list", "List what the cluster is doing"],
    ["operation follow 12", "Wait for a command that was interrupted or detached"],
  ],
  commands: [
    {
      name: "list",
      summary: "List the running and recent operations",
      options: { ...projectOption("List only the operations of this project"), ...options },
      examples: [
        ["operation list", "Print the operations, newest first"],
        ["operation list -p shop -o json", "Print those of one project as JSON"],
      ],
      load: async () => (await import("./handlers.ts")).handleList,
    },
    {
      name: "status",
      positionals: "<id>",
      summary: "Show an operation and its finished steps",
      options,
      examples: [
        ["operation status 12", "Show operation 12"],
        ["operation status 12 -o json", "Print it as JSON"],
      ],
      load: async () => (await import("./handlers.ts")).handleStatus,
    },
    {
      name: "follow",
      positionals: "<id>",
      summary: "Print an operation's steps until it ends; exit with 1 unless it succeeds",
      options,
      examples: [
        ["operation follow 12", "Wait for operation 12"],
        ["operation follow 12 -o json", "Print its result as JSON"],
      ],
      load: async () => (await import("./handlers.ts")).handleFollow,
    },
    {
      name: "cancel",
      positionals: "<id>",
      summary: "Cancel an operation; a deploy rolls back, and a move keeps the old data",
      options: { detach: { type: "boolean", describe: "Return without waiting" }, ...options },
      examples: [
        ["operation cancel 12", "Cancel operation 12, and wait until it has ended"],
        ["operation cancel 12 --detach", "Return without waiting"],
      ],
      load: async () => (await import("./handlers.ts")).handleCancel,
    },
  ],
};
