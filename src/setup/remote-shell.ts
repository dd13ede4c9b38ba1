/** Runs scripts as root on another host, through the user's own ssh. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import { AgentError, errnoOf, messageOf } from "../base/errors.ts";
import { originalEnvironment } from "../base/runtime-variables.ts";
import { quoted } from "./core/remote-scripts.ts";
import { sshProblem } from "./core/ssh-problem.ts";
import { failure, usageError } from "./errors.ts";

export interface RemoteOptions {
  /** As ssh takes it: `[USER@]HOST` or `ssh://[USER@]HOST[:PORT]`. */
  readonly destination: string;
  /** Each is passed to ssh with -o. */
  readonly sshOptions: readonly string[];
  /** Ends the running script's ssh. */
  readonly signal: AbortSignal;
}

export interface Outcome {
  readonly code: number;
  /** The end of the script's output, up to `outputBytesMax` each. If it never started, that of the login and sudo. */
  readonly stdout: string;
  readonly stderr: string;
}

type Input = Iterable<string> | AsyncIterable<Uint8Array>;

const noInput: Input = [];
const outputBytesMax = 64 * 1024;
/** Windows' ssh has no ControlMaster, so each script logs in. */
const sharesLogin = process.platform !== "win32";
const sshFailed = 255;
/** The ssh of a jump host outlives the command and keeps standard error open. */
const lastOutputMs = 200;
/** Separates a script's output from login banners, the user's startup files and sudo's prompt. */
const startMark = "argosy-script-start";
const preamble = [
  // sudo and non-interactive logins leave out some of these, and keep the user's umask.
  'export PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"',
  "umask 022",
  `echo ${startMark}`,
  `echo ${startMark} >&2`,
].join("; ");

export class RemoteShell implements AsyncDisposable {
  readonly #options: RemoteOptions;
  /** Holds the socket of the one connection that all scripts share, so that the user authenticates once. */
  readonly #directory: string;
  #sudo = "";
  #password: string | null = null;

  private constructor(options: RemoteOptions, directory: string) {
    this.#options = options;
    this.#directory = directory;
  }

  /** `askPassword` is called if sudo needs one. Throws AgentError. */
  static async open(
    options: RemoteOptions,
    askPassword: (prompt: string) => Promise<string | null>,
  ): Promise<RemoteShell> {
    if (!/^[\w[][\w@.:/%+[\]-]{0,254}$/.test(options.destination))
      throw usageError(
        `${JSON.stringify(options.destination)} is not an ssh destination such as root@10.0.0.2`,
      );
    // The path of a socket has at most 107 bytes, and ssh appends a suffix to it.
    const parent = !sharesLogin || /^[\w/.-]{1,56}$/.test(tmpdir()) ? tmpdir() : "/tmp";
    const directory = await mkdtemp(join(parent, "argosy-ssh-")).catch((error: unknown) => {
      throw failure(`cannot create a directory in ${parent} (${errnoOf(error)}); set TMPDIR`);
    });
    const shell = new RemoteShell(options, directory);
    try {
      await shell.#becomeRoot(askPassword);
      return shell;
    } catch (error) {
      await shell[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Throws AgentError if ssh itself fails. */
  async run(script: string, input: Input = noInput): Promise<Outcome> {
    const { destination, signal } = this.#options;
    const command = `${this.#sudo}sh -c ${quoted(`${preamble}; ${script}`)}`;
    const outcome = await this.#ssh(["--", destination, command], input, signal);
    if (signal.aborted) throw failure("interrupted; run the same command again to finish");
    if (outcome.code !== sshFailed) return outcome;
    throw failure(sshProblem(destination, reasonOf(outcome)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (sharesLogin)
      await this.#ssh(["-O", "exit", "--", this.#options.destination], noInput).catch(() => {});
    await rm(this.#directory, { recursive: true, force: true });
  }

  async #becomeRoot(askPassword: (prompt: string) => Promise<string | null>): Promise<void> {
    const { destination } = this.#options;
    const check = 'test "$(id -u)" = 0';
    const login = await this.run("id -u");
    // Cloud images accept root's key only to print the name of the user to log in as.
    if (login.code !== 0)
      throw failure(`${destination} accepts the login, but runs no commands: ${reasonOf(login)}`);
    if (login.stdout.startsWith("0\n")) return;
    if ((await this.run("command -v sudo")).code !== 0)
      throw failure(`${destination} is not root, and the host has no sudo; log in as root`);
    this.#sudo = "sudo -n ";
    let outcome = await this.run(check);
    if (outcome.code === 0) return;
    this.#password = await askPassword(`Password for sudo on ${destination}: `);
    // With -k, sudo reads the password every time, so that it never reaches the script.
    this.#sudo = "sudo -k -S ";
    if (this.#password !== null) outcome = await this.run(check);
    if (outcome.code === 0) return;
    const password =
      this.#password === null ? "; a password needs a terminal here, or else set NOPASSWD" : "";
    const advice = `log in as root, or allow this user to run sudo without requiretty${password}`;
    throw failure(`sudo failed for ${destination} (${reasonOf(outcome)}); ${advice}`);
  }

  async #ssh(words: readonly string[], input: Input, signal?: AbortSignal): Promise<Outcome> {
    const options = [
      ...(sharesLogin
        ? ["ControlMaster=auto", `ControlPath=${this.#directory}/socket`, "ControlPersist=60"]
        : []),
      // These would break a script's input and output if the user's configuration set them.
      ...["RequestTTY=no", "RemoteCommand=none", "ClearAllForwardings=yes"],
      ...this.#options.sshOptions,
      ...["ConnectTimeout=30", "ServerAliveInterval=15"],
    ];
    const child = spawn("ssh", [...options.flatMap((option) => ["-o", option]), ...words], {
      env: originalEnvironment(),
      signal,
    });
    let unreadable: AgentError | undefined;
    // If the script stops reading, its exit code says why.
    child.stdin.on("error", () => {});
    const send = (): Promise<void> =>
      pipeline(input, child.stdin).catch((error: unknown) => {
        if (error instanceof AgentError) unreadable = error;
      });
    if (this.#password !== null) child.stdin.write(`${this.#password}\n`);
    // sudo-rs reads beyond the password, and discards the rest. So the input waits for the script's start.
    const stdout = collect(child.stdout, send);
    const stderr = collect(child.stderr);
    // After a wrong password, sudo waits for another one until its input ends.
    if (input === noInput) child.stdin.end();
    const closed = new Promise((resolve) => child.on("close", resolve));
    const [code] = await once(child, "exit").catch((error: unknown) => {
      if (signal?.aborted) return [null];
      throw failure(
        errnoOf(error) === "ENOENT" ? "ssh is not installed; install OpenSSH's client" : messageOf(error),
      );
    });
    await Promise.race([closed, pause(lastOutputMs)]);
    if (unreadable) throw unreadable;
    // A forced command can succeed in place of the script.
    const exitCode = code === 0 && !stdout.hasStarted ? 1 : (code ?? sshFailed);
    return { code: exitCode, stdout: stdout.text, stderr: stderr.text };
  }
}

/** The result changes as output arrives. */
function collect(
  stream: Readable,
  onStart?: () => void,
): { readonly text: string; readonly hasStarted: boolean } {
  const output = { text: "", hasStarted: false };
  stream.setEncoding("utf8").on("data", (chunk: string) => {
    output.text += chunk;
    const at = output.hasStarted ? -1 : output.text.indexOf(`${startMark}\n`);
    if (at >= 0) {
      output.text = output.text.slice(at + startMark.length + 1);
      output.hasStarted = true;
      onStart?.();
    }
    output.text = output.text.slice(-outputBytesMax);
  });
  return output;
}

export function lastLines(text: string, count: number): string[] {
  const lines = text.split(/[\r\n]+/).filter((line) => line.trim() !== "");
  return lines.slice(-count).map((line) => line.slice(0, 400));
}

/** The last lines of a failed script's output. The terminal escapes their control characters. */
export function reasonOf({ code, stdout, stderr }: Outcome): string {
  return [...lastLines(stdout, 3), ...lastLines(stderr, 3)].join("; ") || `exit code ${code}`;
}
