/** Settings of services for tests: everything that is not said is systemd's default. */
import type { Command } from "../../../../../../src/units/supervisor/core/directives/command.ts";
import type {
  ServiceCommands,
  ServiceSettings,
} from "../../../../../../src/units/supervisor/core/directives/service-settings.ts";

type Settings = { -readonly [Key in keyof ServiceSettings]?: ServiceSettings[Key] };
export interface ServiceText extends Omit<Settings, "commands" | "kill"> {
  readonly commands?: { readonly [List in keyof ServiceCommands]?: readonly string[] };
  readonly kill?: Partial<ServiceSettings["kill"]>;
}

const none = { codes: [], signals: [] };

/** Commands are words; a leading `-` ignores failures. */
export function serviceSettings({ commands = {}, kill, ...others }: ServiceText): ServiceSettings {
  const list = (name: keyof ServiceCommands): Command[] => (commands[name] ?? []).map(commandOf);
  return {
    type: "simple",
    commands: {
      condition: list("condition"),
      startPre: list("startPre"),
      start: list("start"),
      startPost: list("startPost"),
      reload: list("reload"),
      stop: list("stop"),
      stopPost: list("stopPost"),
    },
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
    startTimeoutMs: others.type === "oneshot" ? null : 90_000,
    stopTimeoutMs: 90_000,
    abortTimeoutMs: 90_000,
    runtimeMaxMs: null,
    watchdogMs: null,
    startTimeoutMode: "terminate",
    stopTimeoutMode: "terminate",
    sockets: [],
    nonBlocking: false,
    rootDirectoryStartOnly: false,
    exec: {
      user: null,
      group: null,
      supplementaryGroups: [],
      workingDirectory: { path: "/", optional: false },
      rootDirectory: null,
      networkNamespacePath: null,
      umask: 0o22,
      environment: [],
      environmentFiles: [],
      passEnvironment: [],
      unsetEnvironment: [],
      execSearchPath: [],
      standardInput: { type: "null" },
      standardOutput: { type: "journal" },
      standardError: { type: "inherit" },
      syslogIdentifier: null,
      limits: [],
      nice: null,
      oomScoreAdjust: null,
      ignoreSigpipe: true,
      noNewPrivileges: false,
      directories: [],
      runtimeDirectoryPreserve: "no",
    },
    resources: {
      memoryMin: null,
      memoryLow: null,
      memoryHigh: null,
      memoryMax: null,
      memorySwapMax: null,
      tasksMax: null,
      cpuQuota: null,
      cpuQuotaPeriodMs: 100,
      cpuWeight: null,
      ioWeight: null,
    },
    ...others,
    kill: {
      mode: "control-group",
      signal: 15,
      restartSignal: 15,
      finalSignal: 9,
      watchdogSignal: 6,
      sendSigkill: true,
      sendSighup: false,
      ...kill,
    },
  };
}

function commandOf(text: string): Command {
  const ignoreFailure = text.startsWith("-");
  const words = text.slice(ignoreFailure ? 1 : 0).split(" ");
  return { path: words[0]!, words, ignoreFailure, expandVariables: true, privileges: "unit" };
}
