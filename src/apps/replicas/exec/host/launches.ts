/** The command lines that enter a replica. DESIGN.md says why a container is entered through its OCI runtime. */
import { constants, existsSync } from "node:fs";
import { open, readFile, writeFile } from "node:fs/promises";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { containerNameOf, type ReplicaUnit } from "../../driver/core/unit.ts";
import { likeUnit, mainPidOf } from "../../driver/host/like-unit.ts";
import { podman, podmanEnvironment } from "../../driver/host/programs.ts";
import { memberFinder } from "../../driver/host/unit-processes.ts";
import { type AccountFiles, accountOf, execProcess, runtimeOf } from "../core/container-process.ts";
import type { CommandStart } from "../core/protocol.ts";
import type { Launch } from "./child.ts";
import { O_PATH, processOf, procFile } from "./processes.ts";

export interface LaunchHost {
  /** The control group that holds the embedded driver's units; null under systemd. */
  readonly groupName: string | null;
  readonly commands: Commands;
}

/** The files of one command. The runtime reads the first and writes the second. */
export interface CommandFiles {
  readonly process: string;
  readonly pid: string;
}

const shell = ["/bin/sh", "-c", "command -v bash >/dev/null 2>&1 && exec bash; exec sh"];
const accountBytesMax = 2 ** 20;
const inspectMs = 60_000;

/** Null while the replica has no process. */
export function launchOf(
  unit: ReplicaUnit,
  start: CommandStart,
  files: CommandFiles,
  host: LaunchHost,
): Promise<Launch | null> {
  return (unit.settings.container ? inContainer : inProgram)(unit, start, files, host);
}

async function inContainer(
  unit: ReplicaUnit,
  start: CommandStart,
  files: CommandFiles,
  { commands }: LaunchHost,
): Promise<Launch | null> {
  const pid = Number(await readFile(unit.files.containerPid, "utf8").catch(() => ""));
  const conmon = (await processOf(pid))?.parent ?? 0;
  const runtime = runtimeOf((await procFile(conmon, "cmdline")).split("\0"), containerNameOf(unit.name));
  const config = runtime && (await readFile(`${runtime.bundle}/config.json`, "utf8").catch(() => null));
  if (!runtime || !config) return null;
  const command = start.type === "run" ? await throughEntrypoint(unit, start, commands) : commandOf(start);
  const accounts = start.user ? await accountFiles(`/proc/${pid}/root`) : null;
  const described = execProcess(JSON.parse(config).process, { ...start, command }, accounts);
  await writeFile(files.process, JSON.stringify(described));
  const flags = [`--process=${files.process}`, `--pid-file=${files.pid}`];
  return {
    words: [runtime.path, ...runtime.flags, "exec", ...flags, runtime.containerId],
    environment: podmanEnvironment(),
    group: await groupOf(conmon),
  };
}

async function inProgram(
  unit: ReplicaUnit,
  start: CommandStart,
  _files: CommandFiles,
  { groupName, commands }: LaunchHost,
): Promise<Launch | null> {
  const driver = groupName === null ? "systemd" : "embedded";
  const mainPid = driver === "systemd" ? await mainPidOf(unit, commands) : null;
  if (mainPid === 0) return null;
  const account = start.user ? accountOf(start.user, await accountFiles("")) : null;
  const { words, environment } = await likeUnit(unit, driver, {
    mainPid,
    owner: account?.user,
    directory: start.directory,
  });
  // Every user can read a command line. Only PATH is in it, because the words before the command need the usual one.
  const { PATH, ...given } = Object.fromEntries(
    (start.environment ?? []).map((entry) => entry.split(/=(.*)/s, 2)),
  );
  const [member] = mainPid === null ? await (await memberFinder(groupName))([unit.name]) : [];
  return {
    words: [...words, ...(PATH === undefined ? [] : ["env", `PATH=${PATH}`]), ...commandOf(start)],
    environment: { ...environment, ...given },
    group: mainPid === null ? (member?.group ?? null) : await groupOf(mainPid),
  };
}

function commandOf({ command }: CommandStart): readonly string[] {
  return command.length > 0 ? command : shell;
}

/** As in `docker compose run`, the command replaces the service's own, and is passed to the entrypoint. */
async function throughEntrypoint(
  { name, settings }: ReplicaUnit,
  { command }: CommandStart,
  commands: Commands,
): Promise<readonly string[]> {
  const inspect = async (kind: string, format: string, id: string): Promise<string> => {
    const { status, output } = await podman(commands, [kind, "inspect", `--format=${format}`, id], inspectMs);
    if (status === 0) return output.trim();
    throw unavailable(`podman cannot inspect the ${kind} of ${name}; try again`);
  };
  const image = await inspect("container", "{{.Image}}", containerNameOf(name));
  const { Entrypoint, Cmd } = JSON.parse(await inspect("image", "{{json .Config}}", image)) ?? {};
  const own = settings.container!;
  const words = [
    ...(own.entrypoint ?? Entrypoint ?? []),
    ...(command.length > 0 ? command : (own.command ?? (own.entrypoint ? null : Cmd) ?? [])),
  ];
  return words.length > 0 ? words : shell;
}

async function groupOf(pid: number): Promise<string | null> {
  const path = /^0::(.+)$/m.exec(await procFile(pid, "cgroup"))?.[1];
  const directories = path ? [`/sys/fs/cgroup${path}`, `/sys/fs/cgroup/unified${path}`] : [];
  return directories.find((directory) => existsSync(`${directory}/cgroup.procs`)) ?? null;
}

async function accountFiles(root: string): Promise<AccountFiles> {
  const read = (name: string): Promise<string> => readRegular(`${root}/etc`, name).catch(() => "");
  return { passwd: await read("passwd"), group: await read("group") };
}

/** The container controls the path. A link would lead into the host's files, and opening a device or a pipe has effects. */
async function readRegular(directory: string, name: string): Promise<string> {
  const flags = O_PATH | constants.O_NOFOLLOW;
  await using parent = await open(directory, flags | constants.O_DIRECTORY);
  await using file = await open(`/proc/self/fd/${parent.fd}/${name}`, flags);
  const stat = await file.stat();
  return stat.isFile() && stat.size <= accountBytesMax
    ? await readFile(`/proc/self/fd/${file.fd}`, "utf8")
    : "";
}
