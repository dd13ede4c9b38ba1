/** `agent version`. */

import { readFileSync } from "node:fs";
import { getAsset, isSea } from "node:sea";
import { highestFormat } from "../../base/format.ts";
import { agentCommit, agentVersion } from "../../base/version.ts";
import type { Handler } from "../command.ts";
import { failure } from "../errors.ts";
import { show } from "../output.ts";

export const handleVersion: Handler = async (given, terminal) => {
  const build = { version: agentVersion, commit: agentCommit, format: highestFormat };
  if (given.flag("licenses")) {
    const licenses = licensesText();
    return show(given, terminal, { ...build, licenses }, () => licenses);
  }
  // Scripts take the second word.
  const line = `agent ${agentVersion} (commit ${agentCommit ?? "unknown"})\n`;
  if (!given.flag("formats")) return show(given, terminal, build, () => line);
  const { assertUpgradable } = await import("../../agent/upgrade/host/installation.ts");
  await assertUpgradable();
  const { formatNames } = await import("../../base/previous-release/names.ts");
  const formats = [`cluster:${highestFormat}`, ...formatNames];
  return show(given, terminal, { ...build, formats }, () => `${line}${formats.join("\n")}\n`);
};

/** The build puts the file into the executable, and above the scripts of the npm client. */
function licensesText(): string {
  if (isSea()) return getAsset("LICENSES.txt", "utf8");
  try {
    return readFileSync(new URL("../LICENSES.txt", import.meta.url), "utf8");
  } catch {
    throw failure("cannot read LICENSES.txt; only the executable and the npm client include it");
  }
}
