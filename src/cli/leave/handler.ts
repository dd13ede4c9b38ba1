/** Asks until the agent says that it has left; or is gone, which it is soon after. */

import { type ApiClient, endpointsOf } from "../client.ts";
import type { Handler } from "../command.ts";
import { endpointOf } from "../common-options.ts";
import { connect } from "../connect.ts";
import { withDefaultConnection } from "../default-connection.ts";
import { CliError, usageError } from "../errors.ts";
import { ownVolumes } from "../machine/volumes.ts";
import { show } from "../output.ts";

export const handleLeave: Handler = async (flags, terminal) => {
  // The default credentials file is not used: it names a server, which need not be this host.
  const { AGENT_ADMIN_SOCKET } = terminal.environment;
  const given = withDefaultConnection(flags, { AGENT_ADMIN_SOCKET });
  // Once the first has gone the next would be asked, and would leave as well.
  if (endpointsOf(endpointOf(given)).length > 1)
    throw usageError("leave: --endpoint lists several agents; pass only the one that should leave");
  const client = await connect(given, terminal);
  const volumes = await ownVolumes(client);
  terminal.progress?.("Moving this host's units to other hosts");
  await requestLeave(client);
  const { endpoint } = client;
  return show(
    given,
    terminal,
    { endpoint, left: true, volumes: volumes.ids },
    () => `The agent at ${endpoint} has handed over its units and is stopping\n${volumes.text}`,
  );
};

/** Resolves when the agent has handed over its units. It then stops, unless `keepsRunning` is set. */
export async function requestLeave(client: ApiClient, { keepsRunning = false } = {}): Promise<void> {
  for (let asked = false; ; asked = true) {
    try {
      const query = { keepRunning: keepsRunning ? "" : undefined };
      if ((await client.call("POST /argosy/v1/leave", { query })).left) break;
    } catch (error) {
      const isGone = error instanceof CliError && error.code === "cli.unreachable";
      if (!asked || !isGone) throw error;
      break;
    }
  }
}
