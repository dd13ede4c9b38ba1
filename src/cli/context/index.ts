/** `agent context`. */
import type { Group, Option } from "../command.ts";
import { outputOption } from "../common-options.ts";

export function sshOption(defaultDescription: string): Readonly<Record<string, Option>> {
  const describe = "Reach the servers through ssh: as USER on each server, through USER@HOST, or none";
  return { ssh: { type: "string", noVariable: true, describe, defaultDescription } };
}

export const context: Group = {
  name: "context",
  summary: "List the clusters that this machine has credentials for, and switch between them",
  examples: [["context use staging", "Send the following commands to the cluster staging"]],
  commands: [
    {
      name: "list",
      summary: "List the contexts",
      options: outputOption,
      examples: [["context list", "Print the contexts, and mark the one in use"]],
      load: async () => (await import("./handlers.ts")).handleList,
    },
    {
      name: "use",
      positionals: "<name>",
      summary: "Select the context that commands use",
      options: outputOption,
      examples: [["context use staging", "Switch to the cluster staging"]],
      load: async () => (await import("./handlers.ts")).handleUse,
    },
    {
      name: "add",
      positionals: "<name> <file>",
      summary: "Copy a credentials file to a new context, and select it",
      options: { ...sshOption("as in the file"), ...outputOption },
      examples: [
        ["context add shop alice.credentials --ssh alice", "Reach the servers as the ssh user alice"],
      ],
      load: async () => (await import("./handlers.ts")).handleAdd,
    },
    {
      name: "remove",
      positionals: "<name>",
      summary: "Delete a context's credentials from this machine, without revoking them",
      options: outputOption,
      examples: [["context remove staging", "Forget the cluster staging"]],
      load: async () => (await import("./handlers.ts")).handleRemove,
    },
  ],
};
