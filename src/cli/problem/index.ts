/** `agent problem`. */
import type { Group } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";

const handlers = () => import("./handlers.ts");
const options = { ...outputOption, ...connectionOptions };

export const problem: Group = {
  name: "problem",
  summary: "List problems, and acknowledge those that only report the past",
  examples: [["problem list", "Show each problem with its ID and its remedy"]],
  commands: [
    {
      name: "list",
      summary: "List the problems, the most severe first",
      options,
      examples: [["problem list", "Show each problem with its ID and its remedy"]],
      load: async () => (await handlers()).handleList,
    },
    {
      name: "acknowledge",
      summary: "End a problem that only reports the past; it returns if the same happens again",
      positionals: "<id>",
      options,
      examples: [["problem acknowledge job:report.shop", "Stop listing the job's last failure"]],
      load: async () => (await handlers()).handleAcknowledge,
    },
  ],
};
