/**
 * Runs programs of the host that do one thing and end: nft, iptables-restore, plugins. Input and output are files in memory, so that there
 * is no pipe to fill and nothing to read while the program runs.
 */
import { accessSync, closeSync, constants, existsSync, fstatSync, readSync, writeSync } from "node:fs";
import { errnoName } from "../errno.ts";
import { type ChildCalls, openChildCalls, waitStatusOf } from "./child-calls.ts";
import { CommandError, notStarted } from "./errors.ts";
import type { Program, ProgramOptions } from "./program.ts";

/** Where administration programs live, also when the agent's own PATH lacks them. */
const systemPath = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];
const timeoutMsDefault = 10_000;

export interface CommandOptions {
  readonly input?: string;
  /** The whole environment of the program; by default PATH alone, so that messages are in English. */
  readonly environment?: Readonly<Record<string, string>>;
  /** After this it is killed; default 10,000. */
  readonly timeoutMs?: number;
}

export interface CommandResult {
  /** Exit status; null if a signal ended it. */
  readonly status: number | null;
  readonly output: string;
  readonly errors: string;
}

export class Commands {
  #calls: Promise<ChildCalls> | null = null;
  readonly #usesPipes: boolean;

  /**
   * SELinux runs nft and podman in their own domains, which may use the agent's pipes but not its memory files. The kernel replaces those
   * with /dev/null, so nft would read no rules and succeed.
   */
  constructor({ usesPipes = existsSync("/sys/fs/selinux/enforce") }: { usesPipes?: boolean } = {}) {
    this.#usesPipes = usesPipes;
  }

  /** The file of a program in PATH or else in `fallback`, or null. A name with a slash is a path. */
  find(program: string, fallback: readonly string[] = systemPath): string | null {
    const directories = [...(process.env.PATH ?? "").split(":").filter((path) => path !== ""), ...fallback];
    const paths = program.includes("/") ? [program] : directories.map((path) => `${path}/${program}`);
    return paths.find(isExecutable) ?? null;
  }

  /** Resolves when the program has ended, whatever its status. Throws CommandError if it could not run or did not end in time. */
  async run(program: string, args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    const path = this.#pathOf(program);
    const calls = await this.#open(program);
    const {
      input = "",
      environment = { PATH: systemPath.join(":") },
      timeoutMs = timeoutMsDefault,
    } = options;
    if (this.#usesPipes) {
      const { runProgram } = await import("./program.ts");
      const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
      const result = await runProgram({ program, argv: [path, ...args], environment, signal }, input, calls);
      if (result.status === null && signal.aborted) throw timedOut(program, timeoutMs);
      return result;
    }
    const files = [calls.memoryFile(), calls.memoryFile(), calls.memoryFile()];
    try {
      if (files.some((file) => file < 0)) throw notStarted(program, "memfd_create failed");
      // With a position: the program begins to read where the file begins.
      if (input) writeSync(files[0]!, Buffer.from(input), 0, null, 0);
      const pid = await calls.spawn({
        path,
        argv: [program, ...args],
        environment: Object.entries(environment).map(([name, value]) => `${name}=${value}`),
        descriptors: files,
        freshSignals: true,
      });
      if (pid < 0) throw notStarted(program, errnoName(-pid));
      const status = await ended(calls, pid, program, timeoutMs);
      return { status, output: contentOf(files[1]!), errors: contentOf(files[2]!) };
    } finally {
      for (const file of files) if (file >= 0) closeSync(file);
    }
  }

  /** Starts a program whose input and output are streams, without a time limit. Throws CommandError if it could not start. */
  async start(program: string, args: readonly string[], options: ProgramOptions): Promise<Program> {
    const path = this.#pathOf(program);
    // The signal comes when the spawning thread ends, and the threads of the pool last as long as the process.
    const setpriv = this.find("setpriv");
    const argv = setpriv ? [setpriv, "--pdeathsig=KILL", "--", path, ...args] : [path, ...args];
    const { startProgram } = await import("./program.ts");
    const environment = options.environment ?? { PATH: systemPath.join(":") };
    return startProgram({ ...options, program, argv, environment }, await this.#open(program));
  }

  #pathOf(program: string): string {
    const path = this.find(program);
    if (path === null)
      throw new CommandError(`${program} is not installed`, { code: "command.missing", program });
    return path;
  }

  async #open(program: string): Promise<ChildCalls> {
    try {
      this.#calls ??= openChildCalls();
      return await this.#calls;
    } catch (error) {
      throw notStarted(program, "cannot load the native system call addon", error);
    }
  }
}

/** Reaps a child, and resolves with its exit status. */
async function ended(
  calls: ChildCalls,
  pid: number,
  program: string,
  timeoutMs: number,
): Promise<number | null> {
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    process.kill(pid, "SIGKILL");
  }, timeoutMs);
  const status = await waitStatusOf(pid, calls);
  clearTimeout(timer);
  if (isLate) throw timedOut(program, timeoutMs);
  return (status & 0x7f) === 0 ? (status >> 8) & 0xff : null;
}

function contentOf(file: number): string {
  const bytes = Buffer.allocUnsafe(fstatSync(file).size);
  const length = bytes.length === 0 ? 0 : readSync(file, bytes, 0, bytes.length, 0);
  return bytes.toString("utf8", 0, length);
}

function isExecutable(path: string): boolean {
  // Most candidates do not exist, and an exception costs far more than this call.
  if (!existsSync(path)) return false;
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function timedOut(program: string, timeoutMs: number): CommandError {
  return new CommandError(`${program} timed out after ${timeoutMs / 1000} s and was killed`, {
    code: "command.timeout",
    program,
    timeoutMs,
  });
}
