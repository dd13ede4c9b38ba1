/** `agent member`: who is in the cluster (etcd.md 7, 17.4 to 17.6). */
import type { Group } from "../command.ts";
import { outputOption, storeConnectionOptions } from "../common-options.ts";

export const member: Group = {
  name: "member",
  summary: "Manage cluster membership",
  examples: [["member list", "List the members and their roles"]],
  commands: [
    {
      name: "list",
      summary: "List the members",
      options: { ...storeConnectionOptions, ...outputOption },
      examples: [["member list -o json", "Print the members as JSON"]],
      load: async () => (await import("./list.ts")).handleList,
    },
    {
      name: "add",
      positionals: "<name>",
      summary: "Add a member, and print the command to start it with",
      options: {
        ...storeConnectionOptions,
        ...outputOption,
        "peer-urls": { type: "string", describe: "Comma-separated peer URLs of the new member" },
        learner: { type: "boolean", describe: "Add the member as a non-voting learner" },
      },
      examples: [["member add h4 --peer-urls http://10.0.0.4:2380", "Add h4; do this before starting it"]],
      load: async () => (await import("./change.ts")).handleAdd,
    },
    {
      name: "remove",
      positionals: "<member>",
      summary: "Permanently remove a member, by ID or name",
      options: { ...storeConnectionOptions, ...outputOption },
      examples: [["member remove h2", "Remove h2; its agent then exits"]],
      load: async () => (await import("./change.ts")).handleRemove,
    },
    {
      name: "update",
      positionals: "<member>",
      summary: "Change a member's peer URLs",
      options: {
        ...storeConnectionOptions,
        ...outputOption,
        "peer-urls": { type: "string", describe: "Comma-separated new peer URLs of the member" },
      },
      examples: [
        [
          "member update h2 --peer-urls http://10.0.1.2:2380",
          "Change the peer URL of h2; then restart h2 with that URL",
        ],
      ],
      load: async () => (await import("./change.ts")).handleUpdate,
    },
    {
      name: "promote",
      positionals: "<member>",
      summary: "Promote a learner to a voting member",
      options: { ...storeConnectionOptions, ...outputOption },
      examples: [["member promote h4", "Promote h4 once it has caught up with the leader"]],
      load: async () => (await import("./change.ts")).handlePromote,
    },
  ],
};
