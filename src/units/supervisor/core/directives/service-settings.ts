/**
 * The settings of a service, fully parsed: defaults filled in, specifiers expanded, contradictions refused. What the life cycle
 * (supervisor/core/service) and the processes (supervisor/host) work from. Plain data, safe in JSON: a running service keeps the settings it
 * was started with, also over a restart of the agent.
 */
import type { Command } from "./command.ts";
import type { ExecSettings } from "./exec-settings.ts";
import type { KillSettings, Signal } from "./kill-settings.ts";
import type { ResourceSettings } from "./resource-settings.ts";

export type ServiceType = "simple" | "exec" | "forking" | "oneshot" | "dbus" | "notify" | "idle";

export type RestartRule =
  | "no"
  | "always"
  | "on-success"
  | "on-failure"
  | "on-abnormal"
  | "on-abort"
  | "on-watchdog";

/** Milliseconds; null is infinity: no timeout at all. */
export type Timeout = number | null;

/** Ways to end that a list such as SuccessExitStatus= names. */
export interface ExitStatusSet {
  readonly codes: readonly number[];
  readonly signals: readonly Signal[];
}

/** Commands of each phase, in order. Empty: the phase is passed over. */
export interface ServiceCommands {
  readonly condition: readonly Command[];
  readonly startPre: readonly Command[];
  /** Exactly one unless the type is oneshot; then any number, even none. */
  readonly start: readonly Command[];
  readonly startPost: readonly Command[];
  readonly reload: readonly Command[];
  readonly stop: readonly Command[];
  readonly stopPost: readonly Command[];
}

export interface ServiceSettings {
  readonly type: ServiceType;
  readonly commands: ServiceCommands;
  readonly remainAfterExit: boolean;
  /** cgroup: the service runs as long as any of its processes does. */
  readonly exitType: "main" | "cgroup";

  /** Absolute. */
  readonly pidFile: string | null;
  readonly guessMainPid: boolean;
  /** Whose sd_notify messages count. Never `none` where the type or the watchdog needs them. */
  readonly notifyAccess: "none" | "main" | "exec" | "all";
  readonly busName: string | null;

  readonly restart: RestartRule;
  readonly restartDelayMs: Timeout;
  /** These ways to end are clean, besides code 0 and, unless oneshot, the signals HUP, INT, TERM and PIPE. */
  readonly successExitStatus: ExitStatusSet;
  readonly restartPreventExitStatus: ExitStatusSet;
  readonly restartForceExitStatus: ExitStatusSet;

  /** Covers each of ExecCondition=, ExecStartPre=, ExecStart= and ExecStartPost= on its own. */
  readonly startTimeoutMs: Timeout;
  readonly stopTimeoutMs: Timeout;
  /** After the watchdog's signal. */
  readonly abortTimeoutMs: Timeout;
  /** How long it may run once it is started. */
  readonly runtimeMaxMs: Timeout;
  /** The longest silence between two `WATCHDOG=1`; null: no watchdog. */
  readonly watchdogMs: Timeout;
  /** What a timeout does first: the usual signal, the watchdog's, or SIGKILL at once. */
  readonly startTimeoutMode: TimeoutMode;
  readonly stopTimeoutMode: TimeoutMode;

  /** Sockets whose descriptors it gets besides those of the socket unit of the same name. */
  readonly sockets: readonly string[];
  readonly nonBlocking: boolean;
  /** RootDirectory= applies to ExecStart= alone. */
  readonly rootDirectoryStartOnly: boolean;

  readonly exec: ExecSettings;
  readonly kill: KillSettings;
  readonly resources: ResourceSettings;
}

export type TimeoutMode = "terminate" | "abort" | "kill";
