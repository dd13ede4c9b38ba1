/** Runs scripts as root on another host, through the user's own ssh. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import { AgentError, errnoOf, messageOf } from "../base/errors.ts";
import { originalEnvironment } from "../base/runtime-variables.ts";
import { quoted } from "./core/remote-scripts.ts";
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
  /** The end of the output, up to `outputBytesMax` each. */
  readonly stdout: string;
  readonly stderr: string;
}

type Input = Iterable<string> | AsyncIterable<Uint8Array>;

const outputBytesMax = 64 * 1024;
const sshFailed = 255;
/** The ssh of a jump host outlives the command and keeps standard error open. */
const lastOutputMs = 200;
/** sudo and non-interactive logins leave out some of these. */
const path = "PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin";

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
    const parent = /^[\w/.-]{1,60}$/.test(tmpdir()) ? tmpdir() : "/tmp";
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
  async run(script: string, input: Input = []): Promise<Outcome> {
    const { destination, signal } = this.#options;
    const password = this.#password;
    async function* afterPassword(): AsyncGenerator<string | Uint8Array> {
      if (password !== null) yield `${password}\n`;
      yield* input;
    }
    const command = `${this.#sudo}sh -c ${quoted(`${path}; ${script}`)}`;
    const outcome = await this.#ssh(["--", destination, command], afterPassword(), signal);
    if (signal.aborted) throw failure("interrupted; run the same command again to finish");
    if (outcome.code !== sshFailed) return outcome;
    throw failure(`ssh to ${destination} failed (${reasonOf(outcome)}); check that ssh ${destination} works`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ssh(["-O", "exit", "--", this.#options.destination], []).catch(() => {});
    await rm(this.#directory, { recursive: true, force: true });
  }

  async #becomeRoot(askPassword: (prompt: string) => Promise<string | null>): Promise<void> {
    const { destination } = this.#options;
    const check = 'test "$(id -u)" = 0';
    if ((await this.run(check)).code === 0) return;
    if ((await this.run("command -v sudo")).code !== 0)
      throw failure(`${destination} is not root, and the host has no sudo; log in as root`);
    this.#sudo = "sudo -n ";
    let outcome = await this.run(check);
    if (outcome.code === 0) return;
    this.#password = await askPassword(`Password for sudo on ${destination}: `);
    // With -k, sudo reads the password every time, so that it never reaches the script.
    this.#sudo = "sudo -k -S -p '' ";
    if (this.#password !== null) outcome = await this.run(check);
    if (outcome.code === 0) return;
    const advice = "log in as root, or allow this user to run sudo";
    throw failure(`sudo failed for ${destination} (${reasonOf(outcome)}); ${advice}`);
  }

  async #ssh(
    words: readonly string[],
    input: Input | AsyncIterable<string | Uint8Array>,
    signal?: AbortSignal,
  ): Promise<Outcome> {
    const options = [
      ...["ControlMaster=auto", `ControlPath=${this.#directory}/socket`, "ControlPersist=60"],
      // These would break a script's input and output if the user's configuration set them.
      ...["RequestTTY=no", "RemoteCommand=none", "ClearAllForwardings=yes"],
      ...this.#options.sshOptions,
      ...["ConnectTimeout=30", "ServerAliveInterval=15"],
    ];
    const child = spawn("ssh", [...options.flatMap((option) => ["-o", option]), ...words], {
      env: originalEnvironment(),
      signal,
    });
    const output = { stdout: "", stderr: "" };
    for (const name of ["stdout", "stderr"] as const)
      child[name].setEncoding("utf8").on("data", (text: string) => {
        output[name] = (output[name] + text).slice(-outputBytesMax);
      });
    let unreadable: AgentError | undefined;
    // If the script stops reading, its exit code says why.
    pipeline(input, child.stdin).catch((error: unknown) => {
      if (error instanceof AgentError) unreadable = error;
    });
    const closed = new Promise((resolve) => child.on("close", resolve));
    const [code] = await once(child, "exit").catch((error: unknown) => {
      if (signal?.aborted) return [null];
      throw failure(
        errnoOf(error) === "ENOENT" ? "ssh is not installed; install OpenSSH's client" : messageOf(error),
      );
    });
    await Promise.race([closed, pause(lastOutputMs)]);
    if (unreadable) throw unreadable;
    return { code: code ?? sshFailed, ...output };
  }
}

/** The last lines of a failed script's messages. */
export function reasonOf({ code, stderr }: Outcome): string {
  const lines = stderr.split(/[\r\n]+/).filter((line) => line.trim() !== "");
  return lines.slice(-3).join("; ").slice(-600) || `exit code ${code}`;
}
