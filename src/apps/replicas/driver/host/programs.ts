/** Runs the host's programs for replicas. */

import { readFile, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { text } from "node:stream/consumers";
import { ConcurrencyLimit } from "../../../../base/concurrency-limit.ts";
import { unlessMissing } from "../../../../base/errors.ts";
import type { CommandResult, Commands } from "../../../../host/command/commands.ts";
import { searchPath } from "../../../../units/supervisor/core/directives/command.ts";

/** podman gets the agent's proxy and registry settings, but not the rest of its environment. */
const podmanVariables = /^(?:(?:https?|no)_proxy|REGISTRY_AUTH_FILE|HOME)$/i;

/**
 * A deploy asks about each of its images, and that many podman processes would starve the agent until it misses its heartbeats. The limit
 * is for the whole process, because its subsystems share the CPUs. Commands that stop containers never wait for it.
 */
const imageCommands = new ConcurrencyLimit(3);

/** TMPFS_MAGIC and RAMFS_MAGIC. */
export const memoryFileSystems: readonly number[] = [0x01021994, 0x858458f6];

export function podmanEnvironment(): Record<string, string> {
  const inherited = Object.entries(process.env).filter(([name]) => podmanVariables.test(name));
  return { ...Object.fromEntries(inherited), PATH: searchPath.join(":") };
}

export function podman(
  commands: Pick<Commands, "run">,
  args: readonly string[],
  timeoutMs: number,
  variables: Readonly<Record<string, string>> = {},
): Promise<CommandResult> {
  // Go's collector and scheduler take a sixth of a short command's CPU time. A pull unpacks on several CPUs.
  const short = args[0] !== "pull" && { GOGC: "400", GOMAXPROCS: "1" };
  const environment = { ...podmanEnvironment(), ...short, ...variables };
  const run = (): Promise<CommandResult> => commands.run("podman", args, { environment, timeoutMs });
  return ["image", "images", "tag", "rmi"].includes(args[0]!) ? imageCommands.run(run) : run();
}

export async function podmanDisablesCgroups(): Promise<boolean> {
  const settings = await readFile("/etc/containers/containers.conf", "utf8").catch(() => "");
  return /^\s*cgroups\s*=\s*["']disabled["']/m.test(settings);
}

/** Returns the program's output. Throws if it fails. */
export async function mustRun(commands: Commands, program: string, args: readonly string[]): Promise<string> {
  const { status, output, errors } = await commands.run(program, args);
  if (status !== 0) throw new Error(`${program} failed: ${lastLine(errors)}`);
  return output;
}

/** Runs a program without a time limit. Rejects with the signal's reason. */
export async function runUntimed(
  commands: Commands,
  [program, ...args]: readonly string[],
  signal: AbortSignal = new AbortController().signal,
): Promise<CommandResult> {
  const { stdin, stdout, ended } = await commands.start(program!, args, { signal });
  stdin.end();
  const [output, result] = await Promise.all([text(stdout).catch(() => ""), ended]);
  signal.throwIfAborted();
  return { ...result, output };
}

/** As `runUntimed`, but throws if the program fails. */
export async function runToEnd(
  commands: Commands,
  words: readonly string[],
  signal?: AbortSignal,
): Promise<void> {
  const { status, errors } = await runUntimed(commands, words, signal);
  if (status !== 0) throw new Error(`${words[0]} failed: ${lastLine(errors)}`);
}

export function kill(pid: number, signal: NodeJS.Signals = "SIGKILL"): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has ended.
  }
}

function lastLine(errors: string): string {
  const trimmed = errors.trim();
  return trimmed.slice(trimmed.lastIndexOf("\n") + 1).replace(/^Error: /, "");
}

export async function isMountPoint(path: string): Promise<boolean> {
  const found = await unlessMissing(stat(path));
  return !!found && found.dev !== (await stat(dirname(path))).dev;
}
