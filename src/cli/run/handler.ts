/** `agent run`: flags -> configuration -> the agent, until it ends. */

import { isSea } from "node:sea";
import { type AgentConfig, parseConfig, withPeerUrls } from "../../agent/config/config.ts";
import { flagsOf, lineError, readConfigFile, type Setting } from "../../agent/config/config-file.ts";
import type { RunFlags } from "../../agent/config/flags.ts";
import { read } from "../../agent/config/flags.ts";
import { securedFlags } from "../../agent/config/secured-flags.ts";
import { type Remark, runAgent } from "../../agent/run-agent.ts";
import { ConfigError } from "../../base/config-error.ts";
import { originalEnvironment } from "../../base/runtime-variables.ts";
import { HostFiles } from "../../cluster/trust/host/host-files.ts";
import { systemClock } from "../../host/clock.ts";
import { startThreadPool } from "../../host/thread-pool.ts";
import { storedPeerUrls } from "../../store/server/membership/later-start.ts";
import type { Arguments, Handler } from "../command.ts";
import { truthOf } from "../compat/etcdctl/flags.ts";
import { runOptions } from "./options.ts";

/** Throws ConfigError for a flag that cannot stand, before anything on the machine is touched. */
export const handleRun: Handler = async (line) => {
  startThreadPool();
  const given = line.maybe("output") === "json" ? line.with({ "log-format": "json" }) : line;
  const first = readSettings(given);
  await settleChangedRole(new HostFiles(configOf(given, first, null).dataDir));
  const { role, dataDir, name } = configOf(given, first, null);
  const stored = role === "server" ? await storedPeerUrls(dataDir, name) : null;
  const reload = (): AgentConfig => configOf(given, readSettings(given), stored);
  const ending = await runAgent(configOf(given, first, stored), overridden(first), reload);
  if (ending.isRestart) restartProcess();
  return ending.code;
};

async function settleChangedRole(files: HostFiles): Promise<void> {
  if (!files.isChangingRole()) return;
  await (await import("../../cluster/trust/shell/own-role.ts")).settleRole(files, systemClock);
}

/** The process keeps its ID, so this needs no service manager. */
function restartProcess(): void {
  const words = isSea() ? process.argv.slice(2) : [...process.execArgv, ...process.argv.slice(1)];
  process.execve!(process.execPath, [process.argv0, ...words], originalEnvironment());
}

/** The settings of `--config-file` that neither the command line nor the environment overrides. */
function readSettings(given: Arguments): Setting[] {
  const file = given.maybe("config-file");
  if (file === undefined) return [];
  const known = new Set(Object.keys(runOptions).filter((name) => name !== "config-file"));
  return readConfigFile(file, known)
    .filter(({ flag }) => given.maybe(flag) === undefined)
    .map((setting) => {
      const on = runOptions[setting.flag]?.type === "boolean" ? truthOf(setting.value.toLowerCase()) : null;
      return on === null ? setting : { ...setting, value: String(on) };
    });
}

/** An error about a value from the file names its line. */
function configOf(
  given: Arguments,
  settings: readonly Setting[],
  stored: readonly string[] | null,
): AgentConfig {
  const filed = flagsOf(settings);
  const flags: RunFlags = Object.fromEntries(
    Object.keys(runOptions).map((flag) => [flag, given.maybe(flag) ?? filed[flag]]),
  );
  try {
    const files = new HostFiles(read(flags, "data-dir"));
    const host = files.settings();
    return host
      ? parseConfig(securedFlags(flags, files, host), { isSecured: true })
      : parseConfig(withPeerUrls(flags, stored));
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const setting = settings.findLast(({ flag }) => flag === error.detail.flag);
    throw setting ? lineError(setting.line, error.message) : error;
  }
}

function overridden(settings: readonly Setting[]): Remark[] {
  const message = "a line of the configuration file is ignored because a later line sets the same flag";
  return settings
    .filter((setting) => settings.findLast(({ flag }) => flag === setting.flag) !== setting)
    .map(({ flag, line }) => ({ message, fields: { flag, line } }));
}
