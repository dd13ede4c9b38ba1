/** How the processes of a unit are ended (fleet.md 11.3). */

/** Number of a signal, as the kernel counts them: real-time signals have no names of their own. */
export type Signal = number;

export interface KillSettings {
  /** control-group: all processes. mixed: `signal` to the main one, SIGKILL to the rest. process: the main one only. none: nobody. */
  readonly mode: "control-group" | "mixed" | "process" | "none";
  readonly signal: Signal;
  /** Instead of `signal` when the stop is half of a restart. */
  readonly restartSignal: Signal;
  /** After the stop timeout, if `sendSigkill`. */
  readonly finalSignal: Signal;
  readonly watchdogSignal: Signal;
  readonly sendSigkill: boolean;
  /** SIGHUP right after `signal`, for shells. */
  readonly sendSighup: boolean;
}
