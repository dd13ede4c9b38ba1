/** The keys of the section [Service], and what they must fulfil together. */
import type { Command } from "./command.ts";
import { parseCommandLines } from "./command-line.ts";
import { type ExecDraft, execKeys, finishExec, newExecDraft } from "./exec-keys.ts";
import { parseExitStatus } from "./exit-status.ts";
import { finishKill, type KillDraft, killKeys, newKillDraft } from "./kill-keys.ts";
import { newResourceDraft, type ResourceDraft, resourceKeys } from "./resource-keys.ts";
import type {
  ExitStatusSet,
  ServiceCommands,
  ServiceSettings,
  ServiceType,
  Timeout,
} from "./service-settings.ts";
import {
  type Draft,
  FatalSetting,
  type Reader,
  type Setting,
  type SettingTable,
  settingsOf,
  specified,
  within,
  wordList,
} from "./setting.ts";
import { parseTimeout } from "./time-span.ts";
import { oneOf, parseAbsolutePath, parseBoolean } from "./values.ts";

type Decided = "type" | "commands" | "startTimeoutMs" | "abortTimeoutMs" | "exec" | "kill" | "resources";

export interface ServiceDraft extends Draft<Omit<ServiceSettings, Decided>> {
  /** What is not said follows from the rest: here null, in the two below undefined and as-stop. */
  type: ServiceType | null;
  startTimeoutMs: Timeout | undefined;
  abortTimeoutMs: Timeout | "as-stop";
  permissionsStartOnly: boolean;
  readonly commands: Draft<ServiceCommands>;
  readonly exec: ExecDraft;
  readonly kill: KillDraft;
  readonly resources: ResourceDraft;
}

const none: ExitStatusSet = { codes: [], signals: [] };
const defaultTimeoutMs = 90_000;

export function newServiceDraft(): ServiceDraft {
  return {
    type: null,
    remainAfterExit: false,
    exitType: "main",
    pidFile: null,
    guessMainPid: true,
    notifyAccess: "none",
    busName: null,
    restart: "no",
    restartDelayMs: 100,
    successExitStatus: none,
    restartPreventExitStatus: none,
    restartForceExitStatus: none,
    startTimeoutMs: undefined,
    stopTimeoutMs: defaultTimeoutMs,
    abortTimeoutMs: "as-stop",
    runtimeMaxMs: null,
    watchdogMs: null,
    startTimeoutMode: "terminate",
    stopTimeoutMode: "terminate",
    sockets: [],
    nonBlocking: false,
    rootDirectoryStartOnly: false,
    permissionsStartOnly: false,
    commands: { condition: [], startPre: [], start: [], startPost: [], reload: [], stop: [], stopPost: [] },
    exec: newExecDraft(),
    kill: newKillDraft(),
    resources: newResourceDraft(),
  };
}

const { last, resettable, list } = settingsOf<ServiceDraft>();

/** Where 0 has always meant "no timeout". */
const timeoutOrNone: Reader<Timeout> = (text) => {
  const ms = parseTimeout(text);
  return ms === 0 ? null : ms;
};

function commands(phase: keyof ServiceCommands): Setting<ServiceDraft> {
  return (draft, text, context) => {
    if (text === "") {
      draft.commands[phase] = [];
      return undefined;
    }
    const read = parseCommandLines(text, context);
    if (read.problem && read.fatal) throw new FatalSetting(read.problem);
    draft.commands[phase] = [...draft.commands[phase], ...read.commands];
    return read.problem;
  };
}

function exitStatuses(
  key: "successExitStatus" | "restartPreventExitStatus" | "restartForceExitStatus",
): Setting<ServiceDraft> {
  return wordList<ServiceDraft, ExitStatusSet>(
    "blanks",
    parseExitStatus,
    (draft) => [draft[key]],
    (draft, sets) => {
      draft[key] = {
        codes: [...new Set(sets.flatMap((set) => set.codes))],
        signals: [...new Set(sets.flatMap((set) => set.signals))],
      };
    },
  );
}

const bothTimeouts: Setting<ServiceDraft> = (draft, text, context) =>
  last("startTimeoutMs", timeoutOrNone)(draft, text, context) ??
  last("stopTimeoutMs", timeoutOrNone)(draft, text, context);

/** Relative to /run. */
const pidFile: Reader<string> = (text) =>
  parseAbsolutePath(text.startsWith("/") ? text.replace(/^\/var\/run\//, "/run/") : `/run/${text}`);

const timeoutMode = oneOf("terminate", "abort", "kill");

export const serviceKeys: SettingTable<ServiceDraft> = new Map([
  ["Type", last("type", oneOf("simple", "exec", "forking", "oneshot", "dbus", "notify", "idle"))],
  ["ExecCondition", commands("condition")],
  ["ExecStartPre", commands("startPre")],
  ["ExecStart", commands("start")],
  ["ExecStartPost", commands("startPost")],
  ["ExecReload", commands("reload")],
  ["ExecStop", commands("stop")],
  ["ExecStopPost", commands("stopPost")],
  ["RemainAfterExit", last("remainAfterExit", parseBoolean)],
  ["ExitType", last("exitType", oneOf("main", "cgroup"))],
  ["PIDFile", resettable("pidFile", specified(pidFile), null)],
  ["GuessMainPID", last("guessMainPid", parseBoolean)],
  ["NotifyAccess", last("notifyAccess", oneOf("none", "main", "exec", "all"))],
  [
    "BusName",
    last(
      "busName",
      specified((text) => (/^[\w-]+(\.[\w-]+)+$/.test(text) ? text : undefined)),
    ),
  ],
  [
    "Restart",
    last(
      "restart",
      oneOf("no", "always", "on-success", "on-failure", "on-abnormal", "on-abort", "on-watchdog"),
    ),
  ],
  ["RestartSec", last("restartDelayMs", parseTimeout)],
  ["SuccessExitStatus", exitStatuses("successExitStatus")],
  ["RestartPreventExitStatus", exitStatuses("restartPreventExitStatus")],
  ["RestartForceExitStatus", exitStatuses("restartForceExitStatus")],
  ["TimeoutSec", bothTimeouts],
  ["TimeoutStartSec", last("startTimeoutMs", timeoutOrNone)],
  ["TimeoutStopSec", last("stopTimeoutMs", timeoutOrNone)],
  ["TimeoutAbortSec", resettable("abortTimeoutMs", parseTimeout, "as-stop")],
  ["TimeoutStartFailureMode", last("startTimeoutMode", timeoutMode)],
  ["TimeoutStopFailureMode", last("stopTimeoutMode", timeoutMode)],
  ["RuntimeMaxSec", last("runtimeMaxMs", parseTimeout)],
  ["WatchdogSec", last("watchdogMs", timeoutOrNone)],
  ["Sockets", list("sockets", "blanks", (name) => (name.endsWith(".socket") ? name : undefined))],
  ["NonBlocking", last("nonBlocking", parseBoolean)],
  ["RootDirectoryStartOnly", last("rootDirectoryStartOnly", parseBoolean)],
  ["PermissionsStartOnly", last("permissionsStartOnly", parseBoolean)],
  ...within((draft: ServiceDraft) => draft.exec, execKeys),
  ...within((draft: ServiceDraft) => draft.kill, killKeys),
  ...within((draft: ServiceDraft) => draft.resources, resourceKeys),
]);

/** Fills in what follows from the rest. Throws FatalSetting for what systemd refuses to start. */
export function finishService(draft: ServiceDraft): ServiceSettings {
  const { permissionsStartOnly, ...said } = draft;
  const unnamed = said.commands.start.length > 0 ? "simple" : "oneshot";
  const type = said.type ?? (said.busName === null ? unnamed : "dbus");
  const needsNotify = type === "notify" || said.watchdogMs !== null;
  const settings: ServiceSettings = {
    ...said,
    type,
    notifyAccess: said.notifyAccess === "none" && needsNotify ? "main" : said.notifyAccess,
    startTimeoutMs: said.startTimeoutMs ?? startTimeout(said.startTimeoutMs, type),
    abortTimeoutMs: said.abortTimeoutMs === "as-stop" ? said.stopTimeoutMs : said.abortTimeoutMs,
    // A oneshot service has no "running" whose length could be limited.
    runtimeMaxMs: type === "oneshot" ? null : said.runtimeMaxMs,
    commands: permissionsStartOnly ? withFullPrivileges(said.commands) : said.commands,
    exec: finishExec(said.exec),
    kill: finishKill(said.kill),
  };
  const problem = contradictionIn(settings);
  if (problem) throw new FatalSetting(problem);
  return settings;
}

function startTimeout(said: Timeout | undefined, type: ServiceType): Timeout {
  return said === null || type === "oneshot" ? null : defaultTimeoutMs;
}

/** PermissionsStartOnly=, the older way to write `+` before all commands but ExecStart=. */
function withFullPrivileges(all: ServiceCommands): ServiceCommands {
  const raise = (phase: readonly Command[]): Command[] =>
    phase.map((command) => ({ ...command, privileges: "full" }));
  return {
    condition: raise(all.condition),
    startPre: raise(all.startPre),
    start: all.start,
    startPost: raise(all.startPost),
    reload: raise(all.reload),
    stop: raise(all.stop),
    stopPost: raise(all.stopPost),
  };
}

function contradictionIn(service: ServiceSettings): string | undefined {
  const { type, commands: all, restart, restartForceExitStatus: force } = service;
  if (all.start.length === 0) {
    if (all.stop.length === 0) return "service has no ExecStart= or ExecStop=";
    if (type !== "oneshot") return "ExecStart= is required unless Type=oneshot";
    if (!service.remainAfterExit) return "ExecStart= is required unless RemainAfterExit=yes";
  }
  if (type === "dbus" && service.busName === null) return "Type=dbus requires BusName=";
  if (type !== "oneshot") {
    return all.start.length > 1 ? "more than one ExecStart= is allowed only for Type=oneshot" : undefined;
  }
  if (restart === "always" || restart === "on-success")
    return `Restart=${restart} is not allowed for Type=oneshot`;
  if (force.codes.length + force.signals.length > 0)
    return "RestartForceExitStatus= is not allowed for Type=oneshot";
  return service.exitType === "cgroup" ? "ExitType=cgroup is not allowed for Type=oneshot" : undefined;
}
