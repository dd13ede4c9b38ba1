/** Undoes an init or a join. Every step can be repeated, and the data directory, which records that there is something to do, goes last. */

import { existsSync, readdirSync } from "node:fs";
import { rm, rmdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { read } from "../../../agent/config/flags.ts";
import { rsyslogPath } from "../../../apps/replicas/runtime/rsyslog.ts";
import { virtualRange } from "../../../apps/spec/model/endpoints.ts";
import { handoverMs } from "../../../apps/spec/model/standby.ts";
import { AgentError, errnoOf } from "../../../base/errors.ts";
import { silent } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import type { AgentStatus } from "../../../cluster/status/document.ts";
import { identityOf } from "../../../cluster/trust/core/identity.ts";
import { callHost } from "../../../cluster/trust/host/call.ts";
import { HostFiles } from "../../../cluster/trust/host/host-files.ts";
import { removeSshUser } from "../../../cluster/trust/host/ssh-user.ts";
import { systemClock as clock } from "../../../host/clock.ts";
import { hasIngressAddress } from "../../../host/primary-address.ts";
import { setNatAddress } from "../../../network/host/nat-address.ts";
import { removeOverlay } from "../../../network/shell/remove.ts";
import { memberDirectory } from "../../../store/storage/data-dir/data-directory.ts";
import { isListening } from "../../../store/storage/data-dir/lock.ts";
import { beginAttempt, deleteHostFiles, endAttempt, lockSetup } from "./data-directory.ts";
import { failure } from "./errors.ts";
import { isRevokedBy } from "./join-client.ts";
import { type Membership, membershipOf } from "./membership.ts";
import type { LocalAgent, SetupPorts } from "./ports.ts";
import { removeUnits } from "./remove-units.ts";
import { isServiceInstalled, removeService } from "./service.ts";

const cniSocket = read({}, "cni-socket");
const stopMs = 30_000;
/** Removing the leader causes an election, during which the remaining steps of the removal can fail. */
const removalAttemptsMax = 3;

export interface ResetOptions {
  readonly dataDir: string;
  /** Cleans the host even if it cannot be removed from the cluster. */
  readonly isForced: boolean;
  /** Goes on although the host has the only copy of a volume. */
  readonly leavesData?: boolean;
  /** The admin socket of `ResetPorts.agent`. */
  readonly socket: string;
}

export interface ResetPorts extends SetupPorts {
  /** Reports a change to the host or the cluster. */
  report(line: string): void;
}

interface Reset extends ResetOptions, ResetPorts {
  readonly files: HostFiles;
}

/** `changed` is false if the directory was not part of a cluster. Throws AgentError. */
export async function resetHost(
  options: ResetOptions,
  ports: ResetPorts,
): Promise<{ readonly dataDir: string; readonly changed: boolean }> {
  const files = new HostFiles(options.dataDir);
  const reset: Reset = { ...options, ...ports, files, dataDir: files.dataDir };
  const { dataDir, isForced, socket, progress, agent, report } = reset;
  await lockSetup(files);
  if (!isSetUp(files)) return { dataDir, changed: false };
  const hasService = isServiceInstalled(dataDir);
  const local = await ownAgent(reset);
  if (!hasService && local === null && (await isMemberOpen(files)))
    throw failure(`an agent is using ${dataDir} but does not respond on ${socket}; stop it first`);
  // Only an agent that has run can have left units and an overlay.
  const hasRun = existsSync(join(dataDir, "incarnation"));
  if (hasRun && local === null && (await isListening(cniSocket)))
    throw failure(
      `the agent that listens on ${cniSocket} may be using this host's units and overlay; stop it first`,
    );
  const membership = await membershipOf(files, local?.status ?? null);
  if (membership.type === "blocked" && !isForced) throw failure(membership.problem);
  if (membership.type === "member" && !isForced) await assertRemovable(membership.server, reset);

  progress.working("Removing this host from the cluster");
  // The agent keeps running after the handover, because the cluster may need its vote to remove it.
  if (local && membership.type === "member" && (await tryLeave(agent, { keepsRunning: true })))
    report("Handed over this host's units");
  await leaveCluster(reset, membership);
  if (hasService) {
    await removeService(dataDir);
    report("Stopped and removed argosy.service");
  }
  if (local && (!hasService || (await isListening(socket)))) await stopAgent(reset);
  if (hasRun) await cleanHost(reset);
  await removeSshUser(clusterOf(files));
  await beginAttempt(files);
  await deleteHostFiles(files);
  await endAttempt(files);
  return { dataDir, changed: true };
}

/** Throws SetupError for a directory that must not, or cannot, be reset. */
function isSetUp({ dataDir, settingsPath, attemptPath }: HostFiles): boolean {
  const hasService = isServiceInstalled(dataDir);
  if (hasService && process.getuid?.() !== 0)
    throw failure("removing argosy.service requires root; run the command with sudo");
  let names: string[] = [];
  try {
    names = readdirSync(dataDir);
  } catch (error) {
    if (errnoOf(error) !== "ENOENT")
      throw failure(
        `cannot read ${dataDir} (${errnoOf(error)}); check --data-dir, and run the command as root`,
      );
  }
  if (hasService || existsSync(settingsPath) || existsSync(attemptPath)) return true;
  if (names.includes("member") || names.includes("incarnation"))
    throw failure(
      `${dataDir} was created by agent run, not by agent init or agent join; to discard it, stop that agent and delete the directory`,
    );
  if (isServiceInstalled())
    throw failure(
      `argosy.service uses another data directory than ${dataDir}; pass it with --data-dir (see systemctl cat argosy.service)`,
    );
  return false;
}

/** Null unless the agent on the local socket runs from this directory. Its status is null if it cannot report one. */
async function ownAgent({ files, socket, agent }: Reset): Promise<{ status: AgentStatus | null } | null> {
  if (!existsSync(join(files.dataDir, "incarnation")) || !(await isListening(socket))) return null;
  const status = await agent.status();
  if (typeof status === "string") return { status: null };
  const name = certifiedName(files);
  return name !== null && status.self.name !== name ? null : { status };
}

function clusterOf(files: HostFiles): string {
  try {
    return files.settings()?.cluster ?? "";
  } catch {
    return "";
  }
}

function certifiedName(files: HostFiles): string | null {
  try {
    return identityOf(files.certificate().subject)?.name ?? null;
  } catch {
    return null;
  }
}

function isMemberOpen({ dataDir }: HostFiles): Promise<boolean> {
  return isListening(join(memberDirectory(dataDir), "lock"));
}

/** It must precede the handover, after which the servers no longer copy from this host. */
async function assertRemovable(server: string, { files, leavesData }: Reset): Promise<void> {
  await callHost(server, {
    method: "GET",
    path: leavesData ? "/self?removable&leaveData" : "/self?removable",
    tls: files.dialing(silent),
    timeoutMs: handoverMs + 20_000,
  });
}

/** False if the agent is gone or fails; the units that remain are stopped later. */
function tryLeave(agent: LocalAgent, options: { keepsRunning: boolean }): Promise<boolean> {
  return agent.leave(options).then(
    () => true,
    (error: unknown) => {
      if (error instanceof AgentError) return false;
      throw error;
    },
  );
}

async function leaveCluster(
  { files, isForced, progress, report }: Reset,
  membership: Membership,
): Promise<void> {
  if (membership.type === "removed") report("This host was already removed from the cluster");
  if (membership.type === "blocked") progress.note(`warning: ${membership.consequence}`);
  if (membership.type !== "member") return;
  const { name, server } = membership;
  for (let attempt = 1; ; attempt++) {
    try {
      await callHost(server, {
        method: "DELETE",
        path: "/self",
        tls: files.dialing(silent),
        timeoutMs: 20_000,
      });
      break;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      // The server closes a removed host's connections, which can overtake its response.
      if (await isRevokedBy(server, files)) break;
      if (error.code === "trust.unavailable" && attempt < removalAttemptsMax) continue;
      const problem = `failed to remove ${name} from the cluster: ${error.message}`;
      if (!isForced)
        throw failure(
          `${problem}; repeat agent reset, or restart the agent to let this host run units again`,
        );
      progress.note(`warning: ${problem}; run agent machine remove ${name} on a server`);
      return;
    }
  }
  report(`Removed ${name} from the cluster`);
}

/** For an agent that argosy.service does not manage. A removed server stops by itself. */
async function stopAgent({ files, socket, agent, report }: Reset): Promise<void> {
  await tryLeave(agent, { keepsRunning: false });
  const end = clock.now() + stopMs;
  while ((await isListening(socket)) || (await isMemberOpen(files))) {
    if (clock.now() > end)
      throw failure(`the agent did not stop within ${stopMs / 1000} s; stop it, then repeat agent reset`);
    await sleep(clock, 50);
  }
  report("Stopped the agent");
}

async function cleanHost({ dataDir, socket, isForced, progress, report }: Reset): Promise<void> {
  const failed = (task: string, problem: string): void => {
    if (!isForced)
      throw failure(`failed to ${task}: ${problem}; repeat agent reset, or pass --force to skip this`);
    progress.note(`warning: failed to ${task}: ${problem}; reboot to finish`);
  };
  const asProblem = (error: unknown): { problem: string } => {
    if (error instanceof AgentError) return { problem: error.message };
    throw error;
  };
  const modules = { clock, logger: silent };
  if (hasIngressAddress()) {
    const { KernelAddress } = await import("../../../apps/traffic/ingress/address/host/device.ts");
    await KernelAddress.use((device) => device.release()).then(
      () => report("Removed the ingress address"),
      (error: unknown) => failed("remove the ingress address", asProblem(error).problem),
    );
  }
  await setNatAddress(null).catch((error: unknown) =>
    failed("remove the public address", asProblem(error).problem),
  );
  await rm(rsyslogPath, { force: true }).catch(() => {});
  const units = await removeUnits(dataDir, modules).catch(asProblem);
  if ("problem" in units) failed("unload the cluster's units", units.problem);
  else if (units.units.length > 0) report(`Stopped and unloaded ${units.units.join(", ")}`);
  const overlay = await removeOverlay({ cniSocket, virtualRange }, modules).catch(asProblem);
  if (typeof overlay !== "string") failed("remove the overlay", overlay.problem);
  else if (overlay === "removed") report("Removed the overlay's devices, routes and firewall rules");
  // An agent that was killed leaves its sockets. Another user's cannot be removed, and are not ours.
  if (await isListening(socket)) return;
  for (const path of [socket, `${socket}.tls`, cniSocket]) await rm(path, { force: true }).catch(() => {});
  await rmdir(dirname(cniSocket)).catch(() => {});
}
