/** `agent machine add`. */
import { messageOf } from "../../base/errors.ts";
import { type RoleName, roleNameOf } from "../../cluster/trust/core/records.ts";
import { parseToken } from "../../cluster/trust/core/token.ts";
import { createToken } from "../access/token.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { credentialsInUse, recordLogin } from "../context/credentials-file.ts";
import { show } from "../output.ts";
import { givenExecutables } from "../setup/executables.ts";
import { type Added, type AddPorts, addHost } from "../setup/procedures/add-host.ts";
import { hostFlagsOf, installPorts, openShell } from "../setup/remote.ts";
import type { Terminal } from "../terminal.ts";

/** The host presents the token within seconds. The rest of the join needs none. */
const tokenTtlMs = 5 * 60_000;

export const handleAdd: Handler = async (given, terminal) => {
  const destination = given.text("destination");
  const joinFlags = hostFlagsOf(given);
  const executables = await givenExecutables(given);
  const client = await connect(given, terminal);
  // Fails without the admin role, before the host is changed.
  await client.call("GET /argosy/v1/tokens");

  await using shell = await openShell(destination, given, terminal);
  const role = given.maybe("role") as RoleName | undefined;
  const added = await addHost(
    { destination, role, executables, installsPodman: given.flag("install-podman"), joinFlags },
    {
      ...installPorts(shell, given, terminal),
      hosts: async () => (await client.call("GET /argosy/v1/hosts")).hosts,
      withToken: tokenLender(client, terminal),
    },
  );
  recordLogin(credentialsInUse(given, terminal.environment), added.address, destination);
  return show(given, terminal, added, () => resultText(added));
};

function tokenLender(client: ApiClient, terminal: Terminal): AddPorts["withToken"] {
  return async (role, use) => {
    const token = await createToken(client, { role, ttlMs: tokenTtlMs });
    const { id } = parseToken(token);
    try {
      return await use(token);
    } finally {
      await client.find("DELETE /argosy/v1/tokens/:id", { params: { id } }).catch((error: unknown) => {
        terminal.complain(
          `warning: cannot revoke token ${id}, which expires in 5 minutes: ${messageOf(error)}`,
        );
      });
    }
  };
}

function resultText(added: Added): string {
  const { name, address, state, changed } = added;
  const role = roleNameOf(added);
  if (changed) return `${name} (${address}) joined the cluster as a ${role}\n`;
  const advice = state === "down" ? "; it is down, so check journalctl -u argosy on it" : "";
  return `${name} is already in the cluster, as a ${role}${advice}\n`;
}
