/** `agent init`. */

import { defaults } from "../../apps/data/backup/core/records.ts";
import type { RestoredAccess } from "../../cluster/trust/shell/found-cluster.ts";
import { createToken } from "../access/token.ts";
import { atOf, credentialsOf } from "../backup/flags.ts";
import type { Arguments, Handler } from "../command.ts";
import { usageError } from "../errors.ts";
import { show, timeText } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { localClient, readSecret, setupOptions, setupPorts } from "./host.ts";
import type { BackupSource } from "./procedures/fetch-backup.ts";
import { initCluster } from "./procedures/init.ts";

export const handleInit: Handler = async (given, terminal) => {
  const keyFile = given.maybe("recovery-key-file");
  const repository = given.maybe("from-backup");
  const options = {
    ...setupOptions(given),
    network: given.maybe("network"),
    encrypt: encryptionFlag(given),
    snapshot: given.maybe("from-snapshot") ?? null,
    readBackup: repository === undefined ? undefined : () => backupSource(repository, given, terminal),
    readRecoveryKey:
      keyFile === undefined ? undefined : () => readSecret("recovery-key-file", keyFile, terminal),
    newCa: given.flag("new-ca"),
  };
  const host = await initCluster(options, setupPorts(terminal));
  const access =
    (host.restored ? accessText(host.restored) : "") + (repository === undefined ? "" : restoreHint);
  if (!host.started) {
    return show(
      given,
      terminal,
      host,
      () =>
        `${access}Start the server with:\n\n  agent run --data-dir ${host.dataDir}\n\n` +
        "Then add hosts with agent token create and agent join, and save the output of agent recovery-key.\n",
    );
  }
  const [server, worker] = await Promise.all([
    createToken(localClient(), { role: "server" }),
    createToken(localClient(), { role: "worker" }),
  ]);
  return show(
    given,
    terminal,
    { ...host, tokens: { server, worker } },
    () => access + nextSteps(server, worker),
  );
};

function encryptionFlag(given: Arguments): boolean | undefined {
  if (given.flag("encrypt") && given.flag("no-encrypt"))
    throw usageError("--encrypt cannot be combined with --no-encrypt");
  if (given.flag("no-encrypt")) return false;
  return given.flag("encrypt") ? true : undefined;
}

const restoreHint =
  "The volumes are not restored yet. Join the other hosts, then run agent volume restore --all, with the same --at if you gave one.\n\n";

async function backupSource(repository: string, given: Arguments, terminal: Terminal): Promise<BackupSource> {
  const at = atOf(given) ?? null;
  const credentials = await credentialsOf(repository, given, terminal);
  return { access: { repository, credentials, image: given.maybe("image") ?? defaults.image }, at };
}

function accessText({ hosts, credentials, deletedTokens }: RestoredAccess): string {
  const valid = [
    ...hosts.map(({ name, role, address }) => `  host ${name} (${role} at ${address})\n`),
    ...credentials.map(
      ({ name, role, expires }) => `  credentials ${name} (${role}, until ${timeText(expires)})\n`,
    ),
  ];
  const tokens = `No join token of the snapshot is valid${deletedTokens.length > 0 ? `; deleted: ${deletedTokens.join(", ")}` : ""}.\n\n`;
  if (valid.length === 0) return `The snapshot has no workers and no credentials.\n${tokens}`;
  return `These hosts and credentials are valid, even if they were revoked after the snapshot was saved:

${valid.join("")}
Revoke them again with agent machine remove NAME or agent credentials revoke NAME.
${tokens}`;
}

function nextSteps(server: string, worker: string): string {
  return `
The cluster is ready. The tokens below expire in one hour.

To add a server, run this on it (each server needs its own token: agent token create --role server):

  agent join ${server}

To add workers, run this on each:

  agent join ${worker}

Next steps:

  agent status, agent ui                        Show the cluster, in the terminal or in a browser
  agent doctor                                  Check this host
  agent deploy FILE                             Run a service from a unit, Quadlet or Compose file
  agent recovery-key                            Print the key that restoring a backup requires; keep it off the cluster
  agent backup setup REPOSITORY                 Back up the volumes and the store with restic
  agent credentials create NAME --role admin    Use the cluster from another computer
`;
}
