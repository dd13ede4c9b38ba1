/** Installs the agent on another host and joins it to the cluster. Every step can be repeated. */
import { capacityText } from "../base/size-text.ts";
import type { HostView } from "../trust/core/messages.ts";
import type { HostRole } from "../trust/core/records.ts";
import { contentOf, type ExecutableFile } from "../upgrade/host/executable-file.ts";
import {
  factsScript,
  installScript,
  parseFacts,
  podmanScript,
  quoted,
  type RemoteFacts,
} from "./core/remote-scripts.ts";
import { copyPath } from "./core/service-unit.ts";
import { failure } from "./errors.ts";
import type { SetupPorts } from "./ports.ts";
import { type RemoteShell, reasonOf } from "./remote-shell.ts";

export interface AddOptions {
  readonly destination: string;
  /** Default: a worker, or the role that the host already has. */
  readonly role: HostRole | undefined;
  /** One per architecture. */
  readonly executables: readonly ExecutableFile[];
  readonly installsPodman: boolean;
  /** For `agent join`. */
  readonly joinFlags: readonly string[];
}

export interface AddPorts extends Pick<SetupPorts, "progress"> {
  readonly shell: Pick<RemoteShell, "run">;
  hosts(): Promise<readonly HostView[]>;
  /** Creates a join token, and revokes it when `use` has settled. */
  withToken<Result>(role: HostRole, use: (token: string) => Promise<Result>): Promise<Result>;
}

export interface Added extends Pick<HostView, "name" | "role" | "address" | "version" | "state"> {
  /** False if the host was already in the cluster. */
  readonly changed: boolean;
}

/** Throws AgentError. */
export async function addHost(options: AddOptions, ports: AddPorts): Promise<Added> {
  const { destination, role } = options;
  const { shell, progress } = ports;
  progress.working(`Checking ${destination}`);
  const facts = parseFacts((await shell.run(factsScript)).stdout);
  assertSupported(destination, facts);
  const before = await ports.hosts();
  const member = before.find(
    ({ machineId, state }) =>
      machineId === facts.machineId && state !== "joining" && facts.serviceExecutable !== "",
  );
  if (member && role && member.role !== role)
    throw failure(
      `${destination} is already ${member.role} ${member.name}; to change its role, run agent reset on it first`,
    );
  // Replacing the executable of a running agent is an upgrade, and it may belong to another cluster.
  const executable = facts.serviceExecutable || (await install(options, facts, ports));
  if (options.installsPodman && !(facts.hasPodman && facts.hasNft)) await installPodman(destination, ports);
  else if (!facts.hasPodman)
    progress.note("To run containers on this host, repeat this with --install-podman");
  if (member?.state === "up") return resultOf(member, false);

  const { name, changed } = await join(executable, { ...options, role: role ?? member?.role }, ports);
  const host = (await ports.hosts()).find((each) => each.name === name);
  if (!host) throw failure(`${name} joined, but the cluster does not list it; check agent status`);
  if (!before.some(({ version }) => version === host.version))
    progress.note(
      `warning: ${name} runs ${host.version}, which no other host runs; see agent upgrade --help`,
    );
  return resultOf(host, changed);
}

function resultOf({ name, role, address, version, state }: HostView, changed: boolean): Added {
  return { name, role, address, version, state, changed };
}

function assertSupported(destination: string, facts: RemoteFacts): void {
  if (facts.system !== "Linux" || !facts.architecture)
    throw failure(
      `${destination} runs ${facts.system} on ${facts.machine}; Argosy needs Linux on x64 or arm64`,
    );
  if (!facts.hasSystemd)
    throw failure(
      `${destination} does not run systemd; copy agent to it, and run agent join --no-service with a token from agent token create`,
    );
}

/** Returns the executable's path on the host. */
async function install(
  { destination, executables }: AddOptions,
  facts: RemoteFacts,
  { shell, progress }: AddPorts,
): Promise<string> {
  const file = executables.find(({ architecture }) => architecture === facts.architecture);
  if (!file) {
    const given = executables.map(({ architecture }) => architecture).join(" and ");
    const advice = `pass one for ${facts.architecture} with --executable`;
    throw failure(
      `${destination} is an ${facts.architecture} host, but the executable is for ${given}; ${advice}`,
    );
  }
  if (facts.sha256 === file.sha256) return copyPath;
  if (facts.freeBytes < file.bytes)
    throw failure(
      `${destination} has ${capacityText(facts.freeBytes)} free in /usr/local, and the executable needs ${capacityText(file.bytes)}; free some space`,
    );
  progress.working(`Copying the executable (${capacityText(file.bytes)})`);
  const outcome = await shell.run(installScript(file.sha256), contentOf(file.path));
  if (outcome.code !== 0) throw failure(`cannot install ${copyPath} on ${destination}: ${reasonOf(outcome)}`);
  progress.note(`Installed ${copyPath}`);
  return copyPath;
}

async function installPodman(destination: string, { shell, progress }: AddPorts): Promise<void> {
  progress.working("Installing podman and nftables");
  const outcome = await shell.run(podmanScript);
  if (outcome.code !== 0)
    throw failure(
      `cannot install podman on ${destination} (${reasonOf(outcome)}); check its package sources, or omit --install-podman`,
    );
  progress.note("Installed podman and nftables");
}

/** The token travels on standard input, so it is in no command line and no file. */
async function join(
  executable: string,
  { destination, role = "worker", joinFlags }: AddOptions,
  { shell, progress, withToken }: AddPorts,
): Promise<{ readonly name: unknown; readonly changed: boolean }> {
  progress.working("Joining the cluster");
  const words = [executable, "join", "--token-file=-", "--output=json", ...joinFlags];
  const outcome = await withToken(role, (token) => shell.run(words.map(quoted).join(" "), [token]));
  const lines = outcome.stderr.split("\n").filter((line) => line !== "");
  const error = outcome.code === 0 ? undefined : (lines.pop() ?? `exit code ${outcome.code}`);
  for (const line of lines) progress.note(line);
  if (error) throw failure(`${destination} failed to join: ${error.replace(/^agent: /, "")}`);
  // The user's startup files may have printed text before the JSON.
  const name = /"name": "([^"]+)"/.exec(outcome.stdout)?.[1];
  return { name, changed: outcome.stdout.includes('"changed": true') };
}
