/** `agent join`. */
import { existsSync } from "node:fs";
import { roleNameOf } from "../../cluster/trust/core/records.ts";
import { parseToken } from "../../cluster/trust/core/token.ts";
import type { Arguments, Handler } from "../command.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { readSecret, setupOptions, setupPorts } from "./host.ts";
import { type Joined, joinCluster } from "./procedures/join.ts";

export const handleJoin: Handler = async (given, terminal) => {
  const token = parseToken(await tokenText(given, terminal));
  const joined = await joinCluster(
    token,
    {
      ...setupOptions(given),
      checksNetwork: !given.flag("skip-network-check"),
      allowsUnencrypted: given.flag("no-encrypt"),
    },
    setupPorts(terminal),
  );
  const { isStandby: _isStandby, ...json } = joined;
  return show(given, terminal, json, () => resultText(joined));
};

function resultText(joined: Joined): string {
  const { name, dataDir, changed, started, isStandby } = joined;
  const role = roleNameOf(joined);
  if (!changed) return `This host is already in the cluster, as ${role} ${name}. Nothing was changed.\n`;
  if (!started) return `Finish joining by starting the agent:\n\n  agent run --data-dir ${dataDir}\n`;
  const server = isStandby ? "a standby server (five servers already vote)" : "a voting server";
  return `${name} joined the cluster as ${role === "server" ? server : `a ${role}`}\n`;
}

async function tokenText(given: Arguments, terminal: Terminal): Promise<string> {
  const [word, file] = [given.maybe("token"), given.maybe("token-file")];
  if (word !== undefined && file !== undefined)
    throw usageError("agent join: pass either a token or --token-file, not both");
  if (word === undefined && file === undefined)
    throw usageError("agent join: missing argument <token>; create one on a server with agent token create");
  if (word !== undefined && word !== "-" && existsSync(word))
    throw usageError(`agent join: ${word} is a file; pass it with --token-file`);
  return word !== undefined && word !== "-" ? word : readSecret("token-file", file ?? "-", terminal);
}
