/** Says in words why a replica does not run. The texts are the agent's own, because viewers may not see a program's output. */
import { binarySizeText } from "../../../../base/size-text.ts";
import type { ServiceResult, SystemdState } from "../../../../units/core/state.ts";

export interface Cause {
  readonly problem: string;
  /** See SystemdState. */
  readonly cannotStart?: true;
}

/** A unit's state, with what the host knows about its last run. */
export interface RunState extends SystemdState {
  /** podman created the container, so status 125 is the program's own. */
  readonly wasCreated?: boolean;
}

export interface Workload {
  readonly unit: string;
  readonly isContainer: boolean;
  readonly memoryBytes: number | null;
}

/** podman-run(1), "Exit Status". */
const podmanStatuses: Readonly<Record<number, string>> = {
  125: "podman could not create the container",
  126: "the container or its command could not be started",
};

/** systemd.exec(5), "Process Exit Codes". */
const systemdStatuses: Readonly<Record<number, string>> = {
  200: "the working directory is missing or not accessible",
  203: "the program is missing or not executable",
  205: "a resource limit could not be set",
  209: "the standard output could not be opened",
  216: "the group does not exist",
  217: "the user does not exist",
  225: "the network namespace could not be entered",
  226: "a path could not be mounted",
  243: "the secrets could not be passed",
};

/** The conventions of shells. */
const commonStatuses: Readonly<Record<number, string>> = {
  126: "a command is not executable",
  127: "a command or library was not found",
  129: "killed by SIGHUP",
  130: "killed by SIGINT",
  132: "illegal instruction; the program may need a newer CPU",
  134: "aborted by SIGABRT",
  135: "bus error; /dev/shm or a disk may be full",
  137: "killed by SIGKILL",
  139: "segmentation fault",
  141: "killed by SIGPIPE",
  143: "killed by SIGTERM",
};

const results: Readonly<Record<Exclude<ServiceResult, "oom-kill">, Cause>> = {
  timeout: { problem: "timed out; raise Deadline= if it starts slowly, or the unit's own time limit" },
  watchdog: { problem: "stopped by systemd, because it sent no keep-alive within WatchdogSec=" },
  protocol: { problem: "exited before it reported that it was ready" },
  resources: { problem: "systemd could not start it; an EnvironmentFile= may be missing", cannotStart: true },
};

export const accessDenied: RegExp = /unauthorized|authentication required|resource is denied/i;

/** What the errors of podman, registries and the kernel say, and what it means. The first match counts. */
const knownErrors: readonly (readonly [RegExp, string])[] = [
  [/ENOSPC|EDQUOT|no space left|the disk is full|quota exceeded/i, "the disk is full"],
  [/EROFS|read-only file system/i, "the file system is read-only"],
  [/\bEIO\b|input\/output error/i, "the disk reports errors"],
  [/\bE[MN]FILE\b|too many open files/i, "too many open files"],
  [/ENOMEM|cannot allocate memory/i, "the host is out of memory"],
  [/no free addresses in/, "the host's subnet has no free address"],
  [/failed to set up the overlay network/, "it could not be attached to the overlay network"],
  [/local unit with the same name|unit name is an alias/, "the host has its own unit of this name"],
  [/is masked/, "a unit is masked"],
  [/Unit \S+ not found/, "a unit that it requires does not exist"],
  [/bad unit file setting/, "the unit has an invalid setting"],
  [/toomanyrequests|too many requests/i, "the registry's rate limit was reached"],
  [/manifest unknown|name unknown/i, "the registry does not have it"],
  [/no image found in (manifest list|image index)/, "it is not built for this host's architecture"],
  [accessDenied, "it does not exist, or the registry needs a login; run agent registry login REGISTRY"],
  [/x509:|HTTP response to HTTPS/, "the registry has no trusted certificate"],
  [/dial tcp/, "the registry is unreachable"],
  [/podman timed out/, "podman did not respond in time"],
];

/** Why a unit has ended. */
export function exitCause(
  { exitStatus, result, wasCreated }: RunState,
  { unit, isContainer, memoryBytes }: Workload,
): Cause {
  if (result === "oom-kill")
    return {
      problem: memoryBytes
        ? `out of memory: the kernel killed a process, and the limit is ${binarySizeText(memoryBytes)}; raise Memory=`
        : "out of memory: the kernel killed a process; free memory on the host, or reserve it with Memory=",
    };
  if (result) return results[result];
  if (exitStatus === undefined)
    return { problem: "failed to start; check its ExecStartPre= commands and conditions", cannotStart: true };
  const setup = wasCreated ? undefined : (isContainer ? podmanStatuses : systemdStatuses)[exitStatus];
  const meaning = setup ?? commonStatuses[exitStatus];
  const hint = exitStatus >= 125 && exitStatus <= 127 ? `; ${logHint(unit)}` : "";
  return {
    problem: `exited with status ${exitStatus}${meaning ? ` (${meaning})` : ""}${hint}`,
    ...(setup && { cannotStart: true }),
  };
}

export function logHint(unit: string): string {
  return `see agent logs ${unit.replace(/\.service$/, "")}`;
}

/** What a started unit is waiting for; null once its program runs. */
export function delayOf({ active, sub }: SystemdState, isJob: boolean): string | null {
  if (active === "inactive")
    return "waiting to be started; if this lasts, check the units that it depends on, and its conditions";
  if (active !== "activating") return null;
  if (sub === "start") return isJob ? null : "waiting for the program to report that it is ready";
  return sub === "start-post" ? "running ExecStartPost=" : "running ExecStartPre=";
}

/** Adds the meaning of a known error in `output` to the step that failed. */
export function explained(step: string, output: string): string {
  const meaning = knownErrors.find(([pattern]) => pattern.test(output))?.[1];
  return meaning ? `${step} (${meaning})` : step;
}
