/** How a process ended, and what that means for a service (fleet.md 11.3). */
import type { ExitStatusSet, RestartRule } from "../directives/service-settings.ts";

/** `unknown`: nobody was there to see it. */
export type ProcessEnd =
  | { readonly type: "code"; readonly code: number }
  | { readonly type: "signal"; readonly signal: number; readonly core: boolean }
  | { readonly type: "unknown" };

/** Why a service is not fine, in systemd's words. */
export type ServiceResult =
  | "success"
  | "protocol"
  | "timeout"
  | "exit-code"
  | "signal"
  | "core-dump"
  | "watchdog"
  | "start-limit-hit"
  | "resources"
  /** An ExecCondition= said no: not a failure. */
  | "exec-condition";

/** HUP, INT, TERM and PIPE: how a daemon is usually asked to go. */
const cleanSignals: readonly number[] = [1, 2, 15, 13];

/**
 * `daemon` is false for services of type oneshot. Of an end that nobody saw, the least harmful is assumed: a oneshot is not done
 * twice, a daemon counts as failed, so that it is started again if a failure of it would be.
 */
export function resultOf(
  end: ProcessEnd,
  { successExitStatus, daemon }: { successExitStatus: ExitStatusSet; daemon: boolean },
): ServiceResult {
  if (end.type === "unknown") return daemon ? "exit-code" : "success";
  if (contains(successExitStatus, end)) return "success";
  if (end.type === "code") return end.code === 0 ? "success" : "exit-code";
  if (daemon && cleanSignals.includes(end.signal)) return "success";
  return end.core ? "core-dump" : "signal";
}

/** The exit code, or 128 plus the signal. */
export function exitStatusOf(end: ProcessEnd): number | undefined {
  if (end.type === "unknown") return undefined;
  return end.type === "code" ? end.code : 128 + end.signal;
}

export function contains(set: ExitStatusSet, end: ProcessEnd): boolean {
  if (end.type === "code") return set.codes.includes(end.code);
  return end.type === "signal" && set.signals.includes(end.signal);
}

/** The rules under which a service with this result is started again: the columns of systemd.service(5)'s table. */
const restartsAfter: Readonly<Record<ServiceResult, readonly RestartRule[]>> = {
  success: ["always", "on-success"],
  "exit-code": ["always", "on-failure"],
  protocol: ["always", "on-failure", "on-abnormal"],
  resources: ["always", "on-failure", "on-abnormal"],
  signal: ["always", "on-failure", "on-abnormal", "on-abort"],
  "core-dump": ["always", "on-failure", "on-abnormal", "on-abort"],
  timeout: ["always", "on-failure", "on-abnormal"],
  watchdog: ["always", "on-failure", "on-abnormal", "on-watchdog"],
  "start-limit-hit": [],
  "exec-condition": [],
};

export function restarts(rule: RestartRule, result: ServiceResult): boolean {
  return restartsAfter[result].includes(rule);
}
