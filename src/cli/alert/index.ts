/** `agent alert`. */
import { alertFormats } from "../../apps/monitoring/alerts/core/views.ts";
import type { Group } from "../command.ts";
import { connectionOptions, explicitValue, outputOption } from "../common-options.ts";

const handlers = () => import("./handlers.ts");
const common = { ...outputOption, ...connectionOptions };

export const alert: Group = {
  name: "alert",
  summary: "Manage the webhooks that are notified of problems",
  examples: [["alert add https://ntfy.sh/my-topic", "Send problems and their resolutions to ntfy"]],
  commands: [
    {
      name: "add",
      summary: "Add a webhook; without a URL, read it from a prompt or from standard input",
      positionals: "[url]",
      options: {
        name: explicitValue("Name of the alert", "the format"),
        format: {
          type: "string",
          choices: alertFormats,
          describe: "Format of the messages; a heartbeat gets a request every minute instead",
          defaultDescription: "guessed from the URL, or json",
          noVariable: true,
        },
        ...common,
      },
      examples: [
        ["alert add https://ntfy.sh/my-topic", "Send problems and their resolutions to ntfy"],
        [
          "alert add --name ops --format slack",
          "Prompt for the URL, which keeps it out of the shell's history",
        ],
        [
          "alert add https://status.example.com/push/abc --format heartbeat",
          "Let a monitor notice a dead cluster",
        ],
      ],
      load: async () => (await handlers()).handleAdd,
    },
    {
      name: "list",
      summary: "List the webhooks with their last delivery and error",
      options: common,
      examples: [["alert list", "Check that messages are delivered"]],
      load: async () => (await handlers()).handleList,
    },
    {
      name: "test",
      summary: "Send a test message to one webhook, or to all",
      positionals: "[name]",
      options: common,
      examples: [["alert test ops", "Exit with code 1 unless the webhook accepts a message"]],
      load: async () => (await handlers()).handleTest,
    },
    {
      name: "remove",
      summary: "Remove a webhook",
      positionals: "<name>",
      options: common,
      examples: [["alert remove ops", "Stop notifying it, and delete its URL"]],
      load: async () => (await handlers()).handleRemove,
    },
  ],
};
