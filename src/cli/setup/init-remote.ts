/** `agent init --host`. Repeating it finishes an interrupted run. */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { identityOf } from "../../cluster/trust/core/identity.ts";
import { randomHex } from "../../cluster/trust/host/ca.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import { certificateBlocks } from "../../host/tls/trust.ts";
import { Arguments, type Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { contextPath, selectContext } from "../context/contexts.ts";
import { type Environment, fieldOf, savePrivate, withRoute } from "../context/credentials-file.ts";
import { warnOfOverride } from "../context/handlers.ts";
import { chosenRoute, isDestination, parseRoute } from "../context/ssh-route.ts";
import { withDefaultConnection } from "../default-connection.ts";
import { failure, usageError } from "../errors.ts";
import { show } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { givenExecutables, keepExecutables } from "./executables.ts";
import { checkHost, prepareHost, relayedError } from "./procedures/add-host.ts";
import { quoted } from "./procedures/core/remote-scripts.ts";
import { type RemoteShell, reasonOf } from "./procedures/remote-shell.ts";
import { hostFlagsOf, installPorts, openShell } from "./remote.ts";

const localFlags = ["no-service", "from-snapshot", "from-backup", "recovery-key-file", "new-ca"];

export const handleRemoteInit: Handler = async (given, terminal) => {
  const { environment } = terminal;
  const destination = given.text("host");
  await checkFlags(given, environment);
  const flags = hostFlagsOf(given);
  const executables = await givenExecutables(given);
  await using shell = await openShell(destination, given, terminal);
  const ports = installPorts(shell, given, terminal);
  const facts = await checkHost(destination, ports);
  const named = given.maybe("context");
  if (named && !facts.serviceExecutable && existsSync(contextPath(named, environment)))
    throw failure(`the context ${named} exists; choose another name, or run agent context remove ${named}`);
  const installsPodman = given.flag("install-podman");
  const agent = await prepareHost({ destination, executables, installsPodman }, facts, ports);

  terminal.progress?.("Creating the cluster");
  const error = relayedError(await shell.run([agent, "init", ...flags].map(quoted).join(" ")), ports);
  if (error && !facts.serviceExecutable)
    throw failure(`${destination} failed to create the cluster: ${error}`);
  const ca = await shell.run(`cat ${quoted(facts.dataDir || given.text("data-dir"))}/tls/ca.pem`);
  const context = freeContext(
    named ?? given.maybe("name") ?? (slug(facts.hostName) || "cluster"),
    ca.stdout,
    environment,
  );
  const file = contextPath(context, environment);
  const issued = await shell.run(credentialsScript(agent, userName(environment), userOf(readOrEmpty(file))));
  const user = userOf(issued.stdout);
  if (issued.code !== 0 || user === undefined)
    throw failure(`cannot get credentials from ${destination}: ${error ?? reasonOf(issued)}`);

  const recorded = fieldOf(readOrEmpty(file), "ssh") ?? routeThrough(destination, issued.stdout);
  savePrivate(file, withRoute(issued.stdout, chosenRoute(given.maybe("ssh"), parseRoute(recorded, file))));
  selectContext(context, environment);
  warnOfOverride(terminal);
  if (given.list("ssh-option").some((option) => option !== environment.AGENT_SSH_OPTION))
    terminal.complain("warning: --ssh-option is not saved; add it to ~/.ssh/config for later commands");
  // Checking the route must not cost a second login.
  const canVerify = given.maybe("ssh") !== undefined || (await shell.login.isShared());
  const { name, version } = await (canVerify ? verify(file, terminal) : serverOn(shell, agent));
  if (!facts.serviceExecutable) await keepExecutables(executables, version, terminal);
  const outcome = error
    ? `${destination} is already a server; its cluster was not changed.`
    : "The cluster is ready.";
  return show(
    given,
    terminal,
    { name, role: "server", context, user, file, changed: !error },
    () =>
      `${outcome} Saved the admin credentials ${user} as the context ${context}, in ${file}.\n${nextSteps}`,
  );
};

const nextSteps = `
Next steps:

  agent machine add USER@HOST --role server    Add a server; three tolerate the loss of one
  agent deploy compose.yaml                    Run an application
  agent recovery-key                           Print the key that restoring a backup requires; keep it off the cluster
`;

async function checkFlags(given: Arguments, environment: Environment): Promise<void> {
  const local = localFlags.find((flag) => (given.maybe(flag) ?? "false") !== "false");
  if (local) throw usageError(`--${local} cannot be combined with --host; run agent init on the host itself`);
  if (!isDestination(given.text("host")))
    throw usageError(
      `--host: ${JSON.stringify(given.text("host"))} is not an ssh destination such as root@10.0.0.1`,
    );
  parseRoute(given.maybe("ssh"), "--ssh");
  const directory = dirname(contextPath(given.maybe("context") ?? "cluster", environment));
  await mkdir(directory, { recursive: true, mode: 0o700 }).catch((error: unknown) => {
    throw failure(`cannot create ${directory} for the credentials (${errnoOf(error)}); set XDG_CONFIG_HOME`);
  });
}

function slug(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^a-z\d]+/g, "-")
    .slice(0, 48)
    .replace(/^-|-$/g, "");
}

function userName({ USER, USERNAME }: Environment): string {
  return slug(`admin-${USER ?? USERNAME ?? ""}-${hostname().split(".")[0]}`);
}

function userOf(credentials: string): string | undefined {
  const [certificate] = certificateBlocks(Buffer.from(credentials));
  return certificate && identityOf(new X509Certificate(certificate).subject)?.name;
}

/**
 * Only the holder of credentials renews them: another computer can have the same user and host name, and must be revocable alone.
 * /run is in memory, so the key never reaches the host's disk.
 */
function credentialsScript(agent: string, user: string, held: string | undefined): string {
  const attempts = [
    ...(held === user || held?.startsWith(`${user}-`) ? [`renew ${quoted(held)}`] : []),
    `create ${user} --role admin`,
    `create ${user}-${randomHex(3)} --role admin`,
  ].map((words) => `${quoted(agent)} credentials ${words} --out $dir/file`);
  return [
    "set -e",
    "dir=$(mktemp -d /run/argosy-credentials.XXXXXX)",
    "trap 'rm -rf $dir' EXIT; trap 'exit 1' HUP INT TERM PIPE",
    `{ ${attempts.join(" || ")}; } >/dev/null`,
    "cat $dir/file",
  ].join("; ");
}

/** Never replaces the credentials of another cluster, which have none of these CAs. */
function freeContext(wanted: string, authorities: string, environment: Environment): string {
  const cas = certificateBlocks(Buffer.from(authorities));
  for (let number = 1; ; number++) {
    const name = number === 1 ? wanted : `${wanted}-${number}`;
    const path = contextPath(name, environment);
    if (!existsSync(path) || cas.some((ca) => readOrEmpty(path).includes(ca))) return name;
  }
}

function routeThrough(destination: string, credentials: string): string {
  const [first = "", second] = fieldOf(credentials, "endpoints")?.split(",") ?? [];
  const user = /^(?:ssh:\/\/)?([^@]+)@[^@]+$/.exec(destination)?.[1];
  const gateway = /[@/]/.test(destination) ? destination : `ssh://${destination}`;
  return [user ?? [], second ? gateway : `${URL.parse(first)?.hostname}=${destination}`].flat().join();
}

interface Server {
  readonly name: string;
  readonly version: string;
}

async function serverOn(shell: RemoteShell, agent: string): Promise<Server> {
  const outcome = await shell.run(`${quoted(agent)} status --output=json | sed -n '/^  "self"/,/^  }/p'`);
  const [name, version] = ["name", "version"].map(
    (key) => new RegExp(`"${key}": "([^"]+)"`).exec(outcome.stdout)?.[1],
  );
  if (name && version) return { name, version };
  throw failure(`agent status failed on ${shell.login.destination}: ${reasonOf(outcome)}`);
}

async function verify(credentials: string, terminal: Terminal): Promise<Server> {
  try {
    const flags = withDefaultConnection(new Arguments({ credentials }), terminal.environment);
    return (await (await connect(flags, terminal)).call("GET /argosy/v1/status")).self;
  } catch (error) {
    throw failure(
      `the cluster runs and its credentials are in ${credentials}, but this machine ${messageOf(error)}`,
    );
  }
}
