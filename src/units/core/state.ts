/** Words for the states of units (fleet.md 5). */

/** What the user wants: nothing, the file known to the machine's service manager, or started. */
export type DesiredState = "inactive" | "loaded" | "launched";

/** The desired state that a text names, or undefined. */
export function desiredStateOf(text: string): DesiredState | undefined {
  return text === "inactive" || text === "loaded" || text === "launched" ? text : undefined;
}

/**
 * What becomes of a unit whose machine is lost. *run*: it keeps running there and is started elsewhere after the TTL, so two
 * copies may run while a network is cut. *stop*: fenced, it is stopped there before it starts elsewhere. *wait*: it stays
 * assigned to its machine until that returns.
 */
export type LostMode = "run" | "stop" | "wait";

/** fleet's behaviour. */
export const lostModeDefault: LostMode = "run";

/** The mode that a text names, or undefined. */
export function lostModeOf(text: string): LostMode | undefined {
  return text === "run" || text === "stop" || text === "wait" ? text : undefined;
}

/**
 * A replica's health as its host sees it. `stable` has been healthy for HealthyFor= without a restart. `unhealthy` lasts, across
 * restarts, until the replica is healthy again. `succeeded` and `failed` are the results of a job.
 */
export type ReplicaHealth = (typeof replicaHealths)[number];

export const replicaHealths = ["starting", "healthy", "stable", "unhealthy", "succeeded", "failed"] as const;

export const serviceResults = ["oom-kill", "timeout", "watchdog", "resources", "protocol"] as const;

export type ServiceResult = (typeof serviceResults)[number];

/** The state of a unit on its host. The first three fields are systemd's. */
export interface SystemdState {
  readonly load: string;
  readonly active: string;
  readonly sub: string;
  /** Restarts since the agent was asked to start it, by Restart= or after failed health checks. */
  readonly restarts?: number;
  /** Of the main process when it last ended: its exit code, or 128 plus the signal. */
  readonly exitStatus?: number;
  /** systemd's Result= of the last run, if the exit status does not explain it. The leader ignores it. */
  readonly result?: ServiceResult;
  /** The remaining fields are for replicas only. */
  readonly health?: ReplicaHealth;
  /** Why it is not healthy, in one line. */
  readonly problem?: string;
  /** The problem arose before the program began, so another host may not have it. */
  readonly cannotStart?: true;
  /** It is not stable yet, and its last check got this HTTP error, which does not mean "try later". */
  readonly checkStatus?: number;
  /** The result of its Primary= check. Absent without one, and until a restarted agent has run it. */
  readonly primary?: boolean;
  /** Why that check failed. On a standby, this is no problem. */
  readonly primaryFailure?: string;
  /** During a rollout, the ports of its routes that have accepted a connection, and those that refuse one, separated by ", ". */
  readonly openPorts?: string;
  readonly refusedPorts?: string;
  /** With `refusedPorts`, where it listens instead, such as "3000, 127.0.0.1:9229". */
  readonly listensOn?: string;
  /** Whether it has had a socket that other replicas can reach. Absent if it declares a port, or the host has not looked yet. */
  readonly listens?: boolean;
  /** Its overlay address. */
  readonly address?: string;
  /** Its IPv6 address, if it has one of each family. */
  readonly address6?: string;
  /** The paths that its image declares with VOLUME and that no volume of the service covers, separated by ", ". */
  readonly imageVolumes?: string;
  /** The most that one attempt to pull its image has received. */
  readonly pulledBytes?: number;
}

/** Whether a unit in this active state has not ended. */
export function isRunning(active: string): boolean {
  return active !== "inactive" && active !== "failed";
}

/** Of a unit that its service manager has not said anything about. */
export const unknownState: SystemdState = { load: "not-found", active: "inactive", sub: "dead" };

export type UnitHistory = Pick<SystemdState, "restarts" | "exitStatus">;

/** The restart count and exit status of a state, without those that say nothing. */
export function historyOf(
  state: { readonly restarts?: number | undefined; readonly exitStatus?: number | undefined } | undefined,
): UnitHistory {
  const { restarts, exitStatus } = state ?? {};
  return { ...(restarts ? { restarts } : {}), ...(exitStatus !== undefined && { exitStatus }) };
}

const stateFields = [
  "load",
  "active",
  "sub",
  "restarts",
  "exitStatus",
  "health",
  "problem",
  "cannotStart",
  "checkStatus",
  "primary",
  "primaryFailure",
  "openPorts",
  "refusedPorts",
  "listensOn",
  "listens",
  "address",
  "address6",
  "imageVolumes",
  "pulledBytes",
] as const;

export function sameState(one: SystemdState, other: SystemdState): boolean {
  return stateFields.every((field) => one[field] === other[field]);
}
