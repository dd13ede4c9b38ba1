/** `agent machine role`. */
import { sleep } from "../../base/sleep.ts";
import { checkedName, type HostRole } from "../../cluster/trust/core/records.ts";
import { systemClock as clock } from "../../host/clock.ts";
import { describeAuthority } from "../access/ca.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, failure, usageError } from "../errors.ts";
import { show } from "../output.ts";

type Client = Awaited<ReturnType<typeof connect>>;

const changeMs = 120_000;
const rotationMs = 30_000;
const pollMs = 200;

export const handleRole: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  const role = given.text("role");
  if (role !== "server" && role !== "worker")
    throw usageError("agent machine role: the role must be server or worker");
  const client = await connect(given, terminal);
  const before = (await client.call("GET /argosy/v1/hosts")).hosts.find((host) => host.name === name);
  if (before) client.avoid(before.address);
  const keepKeys = given.flag("keep-keys");
  await client.call("PUT /argosy/v1/hosts/:name/role", {
    params: { name },
    body: { role, keepKeys, force: given.flag("force") },
  });
  const changed = before?.role !== role;
  terminal.progress?.(`Waiting for the agent of ${name} to restart as a ${role}`);
  await awaitRole(client, name, role);
  const lines = [changed ? `${name} is now a ${role}.\n` : `${name} is already a ${role}.\n`];
  if (changed && role === "worker" && !keepKeys) {
    terminal.progress?.(`Replacing the keys that ${name} has known`);
    lines.push(await rotationText(client));
  }
  return show(given, terminal, { name, role, changed }, () => lines.join(""));
};

async function awaitRole(client: Client, name: string, role: HostRole): Promise<void> {
  for (const end = clock.now() + changeMs; clock.now() < end; await sleep(clock, pollMs)) {
    const listed = await client.call("GET /argosy/v1/hosts").catch(duringElection);
    if (!listed) continue;
    const host = listed.hosts.find((each) => each.name === name);
    if (!host) throw failure(`${name} was removed from the cluster`);
    if (host.roleChange?.problem) throw failure(`cannot make ${name} a ${role}: ${host.roleChange.problem}`);
    if (host.roleChange) continue;
    if (host.role !== role) throw failure(`the change was cancelled, and ${name} stays a ${host.role}`);
    return;
  }
  throw failure(
    `${name} is not a ${role} after ${changeMs / 1000} s, and keeps trying; see journalctl -u argosy on it`,
  );
}

async function rotationText(client: Client): Promise<string> {
  for (const end = clock.now() + rotationMs; ; await sleep(clock, pollMs)) {
    const view = await client.call("GET /argosy/v1/ca").catch(duringElection);
    const isLate = clock.now() > end;
    const awaitsHosts = view?.usersOfPrevious?.some((user) => user.startsWith("host "));
    if (view && (isLate || !(view.exposed || awaitsHosts))) return describeAuthority(view);
    if (isLate) return "The leader goes on to replace the recovery key and the CA; see agent ca status.\n";
  }
}

/** The cluster may have no leader for a moment. */
function duringElection(error: unknown): null {
  if (error instanceof CliError) return null;
  throw error;
}
