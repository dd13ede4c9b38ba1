/** The steps that `agent init` and `agent join` share. */
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import type { HostProgram } from "../../../apps/replicas/runtime/core/programs.ts";
import { hostPrograms } from "../../../apps/replicas/runtime/programs.ts";
import { sleep } from "../../../base/sleep.ts";
import type { AgentStatus } from "../../../cluster/status/document.ts";
import { checkedName } from "../../../cluster/trust/core/records.ts";
import { HostFiles } from "../../../cluster/trust/host/host-files.ts";
import { systemClock as clock } from "../../../host/clock.ts";
import { isPlainPath } from "./core/service-unit.ts";
import { lockSetup } from "./data-directory.ts";
import { failure, usageError } from "./errors.ts";
import type { SetupPorts } from "./ports.ts";
import { assertServiceInstallable, isServiceInstalled, serviceFailure, startService } from "./service.ts";

export interface SetupOptions {
  readonly dataDir: string;
  /** Default: the host name. */
  readonly name: string | undefined;
  /** The address that other hosts use. Default: it is detected. */
  readonly advertise: string | undefined;
  /** False only prepares the data directory. */
  readonly withService: boolean;
  /** Adds the cluster's rules to ufw or firewalld instead of printing them. */
  readonly opensFirewall: boolean;
  /** Time for the agent to serve. */
  readonly timeoutMs: number;
}

export interface Setup extends SetupPorts, Pick<SetupOptions, "withService" | "opensFirewall" | "timeoutMs"> {
  readonly files: HostFiles;
  readonly name: string;
  /** They are asked for their versions while the other steps run. */
  readonly programs: Promise<HostProgram[]>;
}

/** Checks the options and takes the lock. Throws AgentError. */
export async function beginSetup(options: SetupOptions, { progress, agent }: SetupPorts): Promise<Setup> {
  const { withService, opensFirewall, timeoutMs } = options;
  if (opensFirewall && process.geteuid?.() !== 0)
    throw failure("--open-firewall requires root; run the command with sudo");
  const files = new HostFiles(options.dataDir);
  const name = checkedName(options.name ?? hostname());
  if (withService) {
    if (!isPlainPath(files.dataDir))
      throw usageError("--data-dir: use only letters, digits and / . _ - + @ in the path");
    await assertServiceInstallable();
    if (isServiceInstalled() && !isServiceInstalled(files.dataDir))
      throw failure(
        "this host is already in a cluster, with another data directory; see systemctl cat argosy.service",
      );
  }
  await lockSetup(files);
  return { programs: hostPrograms(), files, name, withService, opensFirewall, timeoutMs, progress, agent };
}

export function isUnfinished({ files }: Setup): boolean {
  return existsSync(files.attemptPath);
}

const pollMs = 20;
/** The service's state is looked at, and the reason for waiting printed, this often. */
const reportMs = 2000;
/** A host without an overlay is still a member, so this wait ends in a warning. */
const subnetMs = 5000;
const waitReasons = { unreachable: "the agent is starting", failed: "no contact with the leader yet" };

/** Starts the service, and resolves when the leader counts this host as up. Throws AgentError. */
export async function startAndWait({ files, name, timeoutMs, progress, agent }: Setup): Promise<AgentStatus> {
  progress.working("Waiting for the agent to serve");
  await startService(files.dataDir);
  progress.note("Started argosy.service");
  const startedAt = clock.now();
  let reportedAt = startedAt;
  let reported = "";
  for (; ; await sleep(clock, pollMs)) {
    const status = await agent.status();
    if (typeof status !== "string" && status.hosts.some((host) => host.name === name && host.state === "up"))
      return status;
    if (clock.now() < Math.min(reportedAt + reportMs, startedAt + timeoutMs)) continue;
    reportedAt = clock.now();
    const crash = await serviceFailure();
    if (crash !== null) throw failure(crash);
    const reason =
      typeof status === "string"
        ? waitReasons[status]
        : (status.problems[0] ?? "receiving the cluster's data");
    if (clock.now() >= startedAt + timeoutMs) {
      const advice =
        "check that TCP ports 2379 and 2380 are open between the hosts; for a large store, raise --timeout";
      throw failure(`the agent did not become ready within ${timeoutMs / 1000} s (${reason}); ${advice}`);
    }
    if (reason !== reported) progress.note(`Waiting: ${reason}`);
    reported = reason;
  }
}

/** Reports the host's subnet once it has one, and whatever does not work. True if the overlay is up. */
export async function reportOverlay({ progress, agent }: SetupPorts): Promise<boolean> {
  progress.working("Waiting for the overlay");
  for (const end = clock.now() + subnetMs; ; await sleep(clock, pollMs)) {
    const network = await agent.network();
    const encryption = network.backend === "wireguard" ? " (encrypted with WireGuard)" : "";
    if (network.subnet && network.problem === null) {
      progress.note(`Overlay subnet of this host: ${network.subnet}${encryption}`);
      return true;
    }
    if (clock.now() < end && network.isWanted) continue;
    if (network.isWanted)
      progress.note(`warning: the overlay is not up (${network.problem}); see agent net status`);
    return false;
  }
}
