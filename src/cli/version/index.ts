/** `agent version`. */

import type { Action } from "../command.ts";
import { explicitSwitch, outputOption } from "../common-options.ts";

export const version: Action = {
  name: "version",
  summary: "Print the version",
  options: {
    formats: explicitSwitch("Also list the data formats that it supports, which agent upgrade compares"),
    licenses: explicitSwitch("Print the licences of Argosy and of the software that it includes"),
    ...outputOption,
  },
  examples: [["version", "Print the agent's version and the commit that it was built from"]],
  load: async () => (await import("./handler.ts")).handleVersion,
};
