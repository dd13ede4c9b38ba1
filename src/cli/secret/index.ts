/** `agent secret`. */
import type { Options } from "yargs";
import type { Group } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";

const handlers = () => import("./handlers.ts");
const common = { ...outputOption, ...connectionOptions };
const file: Options = {
  type: "string",
  describe: "File that holds the value",
  defaultDescription: "standard input; on a terminal, a hidden prompt",
};

export const secret: Group = {
  name: "secret",
  summary: "Manage the encrypted secrets that services use",
  examples: [["secret create db-password", "Store a secret"]],
  commands: [
    {
      name: "create",
      summary: "Store a new secret",
      positionals: "<name>",
      options: { file, ...common },
      examples: [
        ["secret create db-password", "Prompt for the value, or read it from standard input"],
        ["secret create tls-key --file key.pem", "Store the contents of a file"],
      ],
      load: async () => (await handlers()).handleCreate,
    },
    {
      name: "update",
      summary: "Change the value of a secret, and roll out the services that use it",
      positionals: "<name>",
      options: { file, detach: { type: "boolean", describe: "Do not wait for the rollouts" }, ...common },
      examples: [["secret update tls-key --file key.pem", "Replace the value and wait for the rollouts"]],
      load: async () => (await handlers()).handleUpdate,
    },
    {
      name: "list",
      summary: "List the secrets, without their values",
      options: common,
      examples: [["secret list", "Show names and versions"]],
      load: async () => (await handlers()).handleList,
    },
    {
      name: "remove",
      summary: "Delete a secret that no service uses",
      positionals: "<name>",
      options: common,
      examples: [["secret remove db-password", "Delete all versions of the secret"]],
      load: async () => (await handlers()).handleRemove,
    },
  ],
};
