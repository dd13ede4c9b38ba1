/** `agent machine remove --reset`. */

import { roleNameOf } from "../../cluster/trust/core/records.ts";
import { clusterText } from "../context/contexts.ts";
import { credentialsInUse, recordLogin, routeOf } from "../context/credentials-file.ts";
import { loginOf } from "../context/ssh-route.ts";
import { failure } from "../errors.ts";
import type { CommandContext } from "../operation/follow.ts";
import { checkHost, relayedError } from "../setup/procedures/add-host.ts";
import { quoted } from "../setup/procedures/core/remote-scripts.ts";
import { installPorts, openShell } from "../setup/remote.ts";

/** Runs `agent reset` there, which hands over the host's units and removes it from the cluster. Throws AgentError. */
export async function resetOverSsh(name: string, { client, given, terminal }: CommandContext): Promise<void> {
  // Fails without the admin role, before the host is changed.
  await client.call("GET /argosy/v1/tokens");
  const { hosts } = await client.call("GET /argosy/v1/hosts");
  const host = hosts.find((each) => each.name === name);
  const cluster = clusterText(given, terminal.environment);
  if (!host) throw failure(`${cluster} has no host named ${name}; if it was removed, run agent reset on it`);
  if (!hosts.some((each) => each !== host && roleNameOf(each) === "server" && each.state !== "joining"))
    throw failure(
      `${name} is the only server of ${cluster}; to delete the cluster, run agent reset --force on it`,
    );
  const file = credentialsInUse(given, terminal.environment);
  const destination = given.maybe("host") ?? loginOf(routeOf(file, terminal.environment), host.address);
  await using shell = await openShell(destination, given, terminal);
  const ports = installPorts(shell, given, terminal);
  const { machineId, serviceExecutable, dataDir } = await checkHost(destination, ports);
  // A cloned machine in another cluster can have the same ID.
  const { code } = await shell.run(`grep -qwF ${quoted(host.address)} /proc/net/fib_trie`);
  if (machineId !== host.machineId || code !== 0 || !serviceExecutable)
    throw failure(
      `${destination} does not run the agent of ${name}; pass its login with --host, or omit --reset. Nothing was changed`,
    );
  terminal.progress?.(`Resetting ${name}`);
  const force = given.flag("force");
  // A forced reset succeeds even if the host stays in the cluster.
  if (force) await client.call("DELETE /argosy/v1/hosts/:name", { params: { name }, query: { force } });
  const words = [
    serviceExecutable,
    "reset",
    "--output=json",
    `--data-dir=${dataDir}`,
    ...(force ? ["--force"] : []),
    ...(given.flag("leave-data") ? ["--leave-data"] : []),
  ];
  // With its output held back, the reset finishes even if the connection drops.
  const script = `said=$(${words.map(quoted).join(" ")} 2>&1 >/dev/null); code=$?; printf %s "$said" >&2; exit $code`;
  const error = relayedError(await shell.run(script), ports);
  if (error) throw failure(`cannot reset ${name}: ${error}`);
  recordLogin(file, host.address, null);
}
