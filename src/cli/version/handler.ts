/** `agent version`. */

import { agentCommit, agentVersion } from "../../base/version.ts";
import type { Handler } from "../command.ts";
import { show } from "../output.ts";

export const handleVersion: Handler = async (given, terminal) => {
  const build = { version: agentVersion, commit: agentCommit };
  // Scripts take the second word, and `agent machine add` of earlier releases checks the first.
  const line = `agent ${agentVersion} (commit ${agentCommit ?? "unknown"})\n`;
  if (!given.flag("formats")) return show(given, terminal, build, () => line);
  const { supportedFormats: formats } = await import("../../upgrade/formats.ts");
  return show(given, terminal, { ...build, formats }, () => `${line}${formats.join("\n")}\n`);
};
