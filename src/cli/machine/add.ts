/** `agent machine add`. */
import { isSea } from "node:sea";
import { messageOf } from "../../base/errors.ts";
import { systemClock } from "../../host/clock.ts";
import { type Added, type AddPorts, addHost } from "../../setup/add-host.ts";
import { RemoteShell } from "../../setup/remote-shell.ts";
import { checkedName, type HostRole } from "../../trust/core/records.ts";
import { parseToken } from "../../trust/core/token.ts";
import { inspectFiles, ownExecutable } from "../../upgrade/host/executable-file.ts";
import { createToken } from "../access/token.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { durationMs } from "../duration.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";
import type { Terminal } from "../terminal.ts";

/** The host presents the token within seconds. The rest of the join needs none. */
const tokenTtlMs = 5 * 60_000;

export const handleAdd: Handler = async (given, terminal) => {
  const destination = given.text("destination");
  const joinFlags = joinFlagsOf(given);
  const paths = given.list("executable");
  if (paths.length === 0 && !isSea())
    throw usageError("agent machine add: this is not the built executable; pass one with --executable");
  const executables = await inspectFiles(paths.length > 0 ? paths : [ownExecutable]);
  const client = await connect(given, terminal);
  // Fails without the admin role, before the host is changed.
  await client.call("GET /argosy/v1/tokens");

  const interrupted = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => interrupted.abort());
  await using shell = await RemoteShell.open(
    { destination, sshOptions: given.list("ssh-option"), signal: interrupted.signal },
    (prompt) => terminal.secret(prompt),
  );
  const role = given.maybe("role") as HostRole | undefined;
  const added = await addHost(
    { destination, role, executables, installsPodman: given.flag("install-podman"), joinFlags },
    {
      shell,
      clock: systemClock,
      progress: { working: (text) => terminal.progress?.(text), note: (line) => terminal.complain(line) },
      hosts: async () => (await client.call("GET /argosy/v1/hosts")).hosts,
      withToken: tokenLender(client, terminal),
    },
  );
  return show(given, terminal, added, () => resultText(added));
};

function joinFlagsOf(given: Arguments): string[] {
  durationMs("timeout", given.text("timeout"));
  if (given.maybe("name") !== undefined) checkedName(given.maybe("name"));
  const values = ["name", "advertise", "data-dir", "timeout"].flatMap((flag) =>
    given.list(flag).map((value) => `--${flag}=${value}`),
  );
  return given.flag("open-firewall") ? [...values, "--open-firewall"] : values;
}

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

function resultText({ name, role, address, state, changed }: Added): string {
  if (changed) return `${name} (${address}) joined the cluster as a ${role}\n`;
  const advice = state === "down" ? "; it is down, so check journalctl -u argosy on it" : "";
  return `${name} is already in the cluster, as a ${role}${advice}\n`;
}
