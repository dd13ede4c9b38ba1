/** `agent version`. */

import { agentVersion } from "../../base/version.ts";
import type { Handler } from "../command.ts";
import { show } from "../output.ts";

export const handleVersion: Handler = async (given, terminal) => {
  const line = `agent ${agentVersion}\n`;
  if (!given.flag("formats")) return show(given, terminal, { version: agentVersion }, () => line);
  const { supportedFormats: formats } = await import("../../upgrade/formats.ts");
  return show(given, terminal, { version: agentVersion, formats }, () => `${line}${formats.join("\n")}\n`);
};
