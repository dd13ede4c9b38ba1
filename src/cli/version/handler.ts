/** `agent version`. */

import { agentVersion } from "../../base/version.ts";
import type { Handler } from "../command.ts";
import { show } from "../output.ts";

export const handleVersion: Handler = async (given, terminal) => {
  return show(given, terminal, { version: agentVersion }, () => `agent ${agentVersion}\n`);
};
