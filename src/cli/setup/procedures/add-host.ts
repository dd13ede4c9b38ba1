/** Installs the agent on another host and joins it to the cluster. Every step can be repeated. */

import { contentOf, type ExecutableFile } from "../../../agent/upgrade/host/executable-file.ts";
import type { Clock } from "../../../base/ports.ts";
import { capacityText } from "../../../base/size-text.ts";
import { sleep } from "../../../base/sleep.ts";
import type { HostView } from "../../../cluster/trust/core/messages.ts";
import { type RoleName, roleNameOf } from "../../../cluster/trust/core/records.ts";
import { isLocked, packageManagers } from "./core/package-managers.ts";
import { factsScript, installScript, parseFacts, quoted, type RemoteFacts } from "./core/remote-scripts.ts";
import { copyPath } from "./core/service-unit.ts";
import { failure } from "./errors.ts";
import type { SetupPorts } from "./ports.ts";
import { lastLines, type Outcome, type RemoteShell, reasonOf } from "./remote-shell.ts";

/** A new host often installs updates during its first minutes. */
const lockWaitMinutes = 10;
const lockPollMs = 2000;

export interface InstallOptions {
  readonly destination: string;
  /** One per architecture. Without any, `findExecutable` is called. */
  readonly executables: readonly ExecutableFile[];
  readonly installsPodman: boolean;
  /** Default: a worker, or the role that the host already has. */
  readonly role?: RoleName | undefined;
  /** The release that the cluster runs. */
  readonly version?: string | undefined;
}

export interface AddOptions extends InstallOptions {
  /** For `agent join`. */
  readonly joinFlags: readonly string[];
}

export interface InstallPorts extends Pick<SetupPorts, "progress"> {
  readonly shell: Pick<RemoteShell, "run">;
  readonly clock: Clock;
  findExecutable?(architecture: string, version?: string): Promise<ExecutableFile>;
}

export interface AddPorts extends InstallPorts {
  hosts(): Promise<readonly HostView[]>;
  /** Creates a join token, and revokes it when `use` has settled. */
  withToken<Result>(role: RoleName, use: (token: string) => Promise<Result>): Promise<Result>;
}

export interface Added
  extends Pick<HostView, "name" | "role" | "isWitness" | "address" | "version" | "state"> {
  /** False if the host was already in the cluster. */
  readonly changed: boolean;
}

/** Throws AgentError. */
export async function addHost(options: AddOptions, ports: AddPorts): Promise<Added> {
  const { destination } = options;
  const { progress } = ports;
  const facts = await checkHost(destination, ports);
  const before = await ports.hosts();
  const member = before.find(
    ({ machineId, state }) =>
      machineId === facts.machineId && state !== "joining" && facts.serviceExecutable !== "",
  );
  const role = options.role ?? (member && roleNameOf(member));
  if (member && roleNameOf(member) !== role)
    throw failure(
      `${destination} is already ${roleNameOf(member)} ${member.name}; to change its role, run agent reset on it first`,
    );
  const version = before.find((host) => host.role === "server" && host.version)?.version ?? undefined;
  const executable = await prepareHost({ ...options, role, version }, facts, ports);
  if (member?.state === "up") return resultOf(member, false);

  const { name, changed } = await join(executable, { ...options, role }, ports);
  const host = (await ports.hosts()).find((each) => each.name === name);
  if (!host) throw failure(`${name} joined, but the cluster does not list it; check agent status`);
  if (!before.some(({ version }) => version === host.version))
    progress.note(
      `warning: ${name} runs ${host.version}, which no other host runs; see agent upgrade --help`,
    );
  return resultOf(host, changed);
}

/** Throws AgentError unless the agent can run there. */
export async function checkHost(
  destination: string,
  { shell, progress }: InstallPorts,
): Promise<RemoteFacts> {
  progress.working(`Checking ${destination}`);
  const checked = await shell.run(factsScript);
  if (checked.code !== 0) throw failure(`cannot check ${destination}: ${reasonOf(checked)}`);
  const facts = parseFacts(checked.stdout);
  assertSupported(destination, facts);
  return facts;
}

/** Installs what is missing, and returns the executable's path on the host. Throws AgentError. */
export async function prepareHost(
  options: InstallOptions,
  facts: RemoteFacts,
  ports: InstallPorts,
): Promise<string> {
  // Replacing the executable of a running agent is an upgrade, and it may belong to another cluster.
  const executable = facts.serviceExecutable || (await install(options, facts, ports));
  if (options.role === "witness") return executable;
  if (options.installsPodman) await installPrograms(options.destination, facts, ports);
  else if (!facts.hasPodman)
    ports.progress.note("To run containers on this host, repeat this with --install-podman");
  return executable;
}

/** Prints the notes of an `agent` command on the host, and returns its error. */
export function relayedError(
  outcome: Outcome,
  { progress }: Pick<InstallPorts, "progress">,
): string | undefined {
  const lines = outcome.stderr.split(/\r?\n/).filter((line) => line !== "");
  const error = outcome.code === 0 ? undefined : (lines.pop() ?? reasonOf(outcome));
  for (const line of lines) progress.note(line);
  return error?.replace(/^agent: /, "");
}

function resultOf({ name, role, isWitness, address, version, state }: HostView, changed: boolean): Added {
  return { name, role, ...(isWitness && { isWitness }), address, version, state, changed };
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
  { destination, executables: offered, version }: InstallOptions,
  facts: RemoteFacts,
  { shell, progress, findExecutable }: InstallPorts,
): Promise<string> {
  const executables =
    offered.length === 0 && findExecutable ? [await findExecutable(facts.architecture!, version)] : offered;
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
  const outcome = await shell.run(installScript(file.sha256), {
    bytes: file.bytes,
    chunks: contentOf(file.path),
  });
  if (outcome.code !== 0) throw failure(`cannot install ${copyPath} on ${destination}: ${reasonOf(outcome)}`);
  progress.note(`Installed ${copyPath}`);
  return copyPath;
}

async function installPrograms(
  destination: string,
  { packageManager, hasPodman, hasNft, hasBtrfs }: RemoteFacts,
  { shell, progress, clock }: InstallPorts,
): Promise<void> {
  const needsPodman = !(hasPodman && hasNft);
  if (!needsPodman && (hasBtrfs || !packageManager)) return;
  const problem = `cannot install ${needsPodman ? "podman" : "btrfs-progs"} on ${destination}`;
  if (!packageManager)
    throw failure(
      `${problem}: found none of ${Object.keys(packageManagers).join(", ")}; install podman and nftables yourself`,
    );
  let deadline: number | undefined;
  const runWhenUnlocked = async (script: string): Promise<Outcome> => {
    for (; ; await sleep(clock, lockPollMs)) {
      const outcome = await shell.run(script);
      if (!isLocked(packageManager, outcome.code, outcome.stdout + outcome.stderr)) return outcome;
      const reason = errorOf(outcome);
      if (deadline === undefined)
        progress.note(`Waiting up to ${lockWaitMinutes} minutes for the package manager's lock (${reason})`);
      deadline ??= clock.now() + lockWaitMinutes * 60_000;
      if (clock.now() >= deadline)
        throw failure(
          `${problem}: its package manager is still locked after ${lockWaitMinutes} minutes (${reason}); repeat the command when the lock is free`,
        );
    }
  };
  // Package managers do not sync all that they and the packages' scripts write.
  const install = (script: string): Promise<Outcome> =>
    runWhenUnlocked(`${script} && sync -f /usr /etc /var`);
  progress.working(`Installing ${needsPodman ? "podman and nftables" : "btrfs-progs"}`);
  const refreshed = packageManager.refresh ? await runWhenUnlocked(packageManager.refresh) : undefined;
  const outcome = needsPodman ? await install(packageManager.install) : null;
  if (outcome?.code === 0) progress.note("Installed podman and nftables");
  else if (outcome) {
    // The cause often precedes the last lines: an unreachable source, a conflict, or a package's own script.
    for (const text of [refreshed?.stderr ?? "", outcome.stdout, outcome.stderr])
      for (const line of lastLines(text, 20)) progress.note(`${destination}: ${line}`);
    throw failure(`${problem} (${errorOf(outcome)}); fix that on the host, or omit --install-podman`);
  }
  if (hasBtrfs) return;
  progress.working("Installing btrfs-progs");
  const btrfs = await install(packageManager.installBtrfs);
  const cause = [...lastLines(refreshed?.stderr ?? "", 2), errorOf(btrfs)].join("; ");
  progress.note(
    btrfs.code === 0
      ? "Installed btrfs-progs"
      : `Could not install btrfs-progs (${cause}), so this host cannot take part in a standby`,
  );
}

/** A package manager's standard output is mostly progress. */
function errorOf(outcome: Outcome): string {
  return lastLines(outcome.stderr, 3).join("; ") || reasonOf(outcome);
}

/** The token travels on standard input, so it is in no command line and no file. */
async function join(
  executable: string,
  { destination, role = "worker", joinFlags }: AddOptions,
  { shell, progress, withToken }: AddPorts,
): Promise<{ readonly name: unknown; readonly changed: boolean }> {
  progress.working("Joining the cluster");
  const words = [executable, "join", "--token-file=-", "--output=json", ...joinFlags];
  const outcome = await withToken(role, (token) => shell.run(words.map(quoted).join(" "), token));
  const error = relayedError(outcome, { progress });
  if (error) throw failure(`${destination} failed to join: ${error}`);
  const name = /"name": "([^"]+)"/.exec(outcome.stdout)?.[1];
  return { name, changed: outcome.stdout.includes('"changed": true') };
}
