/**
 * All that a service manager remembers of one service: plain data, safe in JSON, so that the next agent goes on where this one
 * stopped. Instants are on a clock that lasts as long as the host is up.
 */
import type { Instant } from "../../../../base/ids.ts";
import type { ServiceCommands } from "../directives/service-settings.ts";
import type { ProcessEnd, ServiceResult } from "./process-end.ts";

/** systemd's sub states, in the order of a life. */
export type ServicePhase =
  | "dead"
  | "condition"
  | "start-pre"
  | "start"
  | "start-post"
  | "running"
  | "exited"
  | "reload"
  | "stop"
  | "stop-watchdog"
  | "stop-sigterm"
  | "stop-sigkill"
  | "stop-post"
  | "final-sigterm"
  | "final-sigkill"
  | "failed"
  | "auto-restart";

export const activeStateOf: Readonly<Record<ServicePhase, string>> = {
  dead: "inactive",
  condition: "activating",
  "start-pre": "activating",
  start: "activating",
  "start-post": "activating",
  running: "active",
  exited: "active",
  reload: "reloading",
  stop: "deactivating",
  "stop-watchdog": "deactivating",
  "stop-sigterm": "deactivating",
  "stop-sigkill": "deactivating",
  "stop-post": "deactivating",
  "final-sigterm": "deactivating",
  "final-sigkill": "deactivating",
  failed: "failed",
  "auto-restart": "activating",
};

export type CommandList = keyof ServiceCommands;

/** Phases that run commands, and which. */
export const listOf = {
  condition: "condition",
  "start-pre": "startPre",
  start: "start",
  "start-post": "startPost",
  reload: "reload",
  stop: "stop",
  "stop-post": "stopPost",
} as const satisfies Partial<Record<ServicePhase, CommandList>>;

/** A start that is asked for in one of these waits until it is over. */
export const stoppingPhases: readonly ServicePhase[] = [
  "stop",
  "stop-watchdog",
  "stop-sigterm",
  "stop-sigkill",
  "stop-post",
  "final-sigterm",
  "final-sigkill",
];

/** One command that was run. A run is over when none of its processes is left, which may be long after its own has ended. */
export interface Run {
  readonly id: number;
  readonly list: CommandList;
  readonly index: number;
}

/** A process that the service waits for. Its pid is null until it has begun, and for what was never found. */
export interface Watched extends Run {
  pid: number | null;
}

export interface ServiceData {
  phase: ServicePhase;
  result: ServiceResult;
  main: Watched | null;
  /** The command of the present phase, where that is not the main process. */
  control: Watched | null;
  /** How the main process ended last. */
  mainEnd: ProcessEnd | null;
  /** As `mainEnd`, but kept across automatic restarts. */
  lastEnd?: ProcessEnd | null;
  /** Runs with processes left, in the order of their start. */
  runs: Run[];
  runsSoFar: number;
  /** When the present phase has taken too long. */
  deadline: Instant | null;
  /** When it has run for long enough: counted from when it became active first, so that a reload gives it no more time. */
  runsUntil: Instant | null;
  /** When silence has lasted too long. */
  watchdogAt: Instant | null;
  watchdogMs: number | null;
  /** When a pid file is looked for again. */
  lookAt: Instant | null;
  /** Somebody asked for the stop: nothing starts again by itself. */
  stopAsked: boolean;
  /** A start was asked for while it stopped. */
  startAsked: boolean;
  /** Starts by itself since the last one that was asked for. */
  restarts: number;
  /** Of the starts within the start limit's interval. */
  startedAt: Instant[];
  /** STATUS= */
  statusText: string;
}

export function freshService(): ServiceData {
  return {
    phase: "dead",
    result: "success",
    main: null,
    control: null,
    mainEnd: null,
    runs: [],
    runsSoFar: 0,
    deadline: null,
    runsUntil: null,
    watchdogAt: null,
    watchdogMs: null,
    lookAt: null,
    stopAsked: false,
    startAsked: false,
    restarts: 0,
    startedAt: [],
    statusText: "",
  };
}
