/** Finds the agent of this host and its configuration: from its process, from argosy.service, or as `agent init` would set it up. */
import { existsSync, readFileSync, readlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { type AgentConfig, parseConfig, withPeerUrls } from "../../agent/config/config.ts";
import { type RunFlags, read } from "../../agent/config/flags.ts";
import { securedFlags } from "../../agent/config/secured-flags.ts";
import { isUsageError, messageOf } from "../../base/errors.ts";
import { HostFiles } from "../../cluster/trust/host/host-files.ts";
import { primaryAddress } from "../../host/primary-address.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import { storedPeerUrls } from "../../store/server/membership/later-start.ts";
import { parseEnvironmentFile } from "../../units/supervisor/core/directives/environment-file.ts";
import { failure, usageError } from "./errors.ts";
import type { DoctorOptions, DoctorPorts, Invocation } from "./ports.ts";
import { commandLineOf, processIds } from "./proc.ts";

export interface LocalAgent {
  readonly state: "running" | "stopped" | "new";
  /** Null unless it is running. */
  readonly pid: number | null;
  readonly isSecured: boolean;
  readonly config: AgentConfig;
  /** True for a stopped agent that was started by hand, with flags that were not passed to this command. */
  readonly areFlagsAssumed?: boolean;
  /** Client URLs of the servers that a secured host last knew. */
  readonly knownServers: readonly string[];
}

const defaultDataDir = "/var/lib/argosy";

/** Throws AgentError. */
export async function findAgent(
  { dataDir, runFlags: words, environment }: DoctorOptions,
  flagsFor: DoctorPorts["flagsFor"],
): Promise<LocalAgent> {
  const named = [...(dataDir ? ["--data-dir", dataDir] : []), ...words];
  const own = await flagsFor({ words: named, environment, directory: "." });
  const wanted = named.length > 0 ? own["data-dir"] : undefined;
  const running: { pid: number; flags: RunFlags }[] = [];
  for (const { pid, ...invocation } of agentProcesses()) {
    // Other products have a command `agent run` too, with flags that this one does not know.
    const flags = await flagsFor(invocation).catch((error: unknown) => {
      if (isUsageError(error)) return null;
      throw error;
    });
    if (flags && (wanted === undefined || flags["data-dir"] === wanted)) running.push({ pid, flags });
  }
  if (running.length > 1) {
    const directories = running.map(({ flags }) => flags["data-dir"]).join(", ");
    throw usageError(`several agents run on this host; pass --data-dir with one of ${directories}`);
  }
  if (running[0]) return describe(running[0].flags, running[0].pid, false);
  if (words.length > 0) return describe(own, null, false);
  const unit = readOrEmpty("/etc/systemd/system/argosy.service");
  const installed = /^ExecStart=.* --data-dir[ =](\S+)/m.exec(unit)?.[1];
  const isPlainHere = !installed && hasData(own["data-dir"]!);
  const variables = parseEnvironmentFile(readOrEmpty("/etc/default/argosy"));
  const flags = await flagsFor({
    words: ["--data-dir", wanted ?? installed ?? (isPlainHere ? own["data-dir"]! : defaultDataDir)],
    environment: { ...Object.fromEntries(variables.map(({ name, value }) => [name, value])), ...environment },
    directory: ".",
  });
  const local = await describe(flags, null, true);
  return { ...local, areFlagsAssumed: !local.isSecured };
}

/** With `mayInit`, an unused data directory is checked for `agent init` instead of `agent run`. */
async function describe(flags: RunFlags, pid: number | null, mayInit: boolean): Promise<LocalAgent> {
  const files = new HostFiles(read(flags, "data-dir"));
  const settings = files.settings();
  const isUsed = settings !== null || hasData(files.dataDir);
  const state = pid !== null ? "running" : isUsed ? "stopped" : "new";
  if (settings || (state === "new" && mayInit)) {
    const host = settings ?? { name: "new", role: "server", address: primaryAddress(), servers: [] };
    const config = parseConfig(securedFlags(settings ? flags : withoutName(flags), files, host), {
      isSecured: true,
    });
    return { state, pid, isSecured: true, config, knownServers: host.servers };
  }
  const { role, dataDir, name } = parseConfig(flags);
  const stored = role === "server" ? await storedPeerUrls(dataDir, name) : null;
  return { state, pid, isSecured: false, config: parseConfig(withPeerUrls(flags, stored)), knownServers: [] };
}

function hasData(dataDir: string): boolean {
  return ["member", "incarnation"].some((name) => existsSync(join(dataDir, name)));
}

function withoutName({ name: _, ...flags }: RunFlags): RunFlags {
  return flags;
}

/** Processes of `agent run`, without those in containers. */
function* agentProcesses(): Generator<Invocation & { readonly pid: number }> {
  const namespaces = (pid: number | "self"): string =>
    ["net", "pid"].map((kind) => readlinkSync(`/proc/${pid}/ns/${kind}`)).join();
  for (const pid of processIds()) {
    const [program = "", ...rest] = commandLineOf(pid);
    const isSource = basename(program) === "node" && rest[0]?.endsWith("src/main.ts");
    const [command, ...words] = isSource ? rest.slice(1) : rest;
    if (command !== "run" || !(isSource || /^(agent|argosy)\b/.test(basename(program)))) continue;
    try {
      if (namespaces(pid) !== namespaces("self")) continue;
      const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
      const environment = Object.fromEntries(variables.map((each) => each.split(/=(.*)/s, 2)));
      yield { pid, words, environment, directory: readlinkSync(`/proc/${pid}/cwd`) };
    } catch (error) {
      if (commandLineOf(pid).length > 0) throw failure(`cannot inspect process ${pid} (${messageOf(error)})`);
    }
  }
}
