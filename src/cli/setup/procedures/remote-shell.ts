/** Runs scripts as root on another host, one after the other in a single ssh session. */
import { randomUUID } from "node:crypto";
import type { Readable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { quoted } from "./core/remote-scripts.ts";
import { sshProblem } from "./core/ssh-problem.ts";
import { failure } from "./errors.ts";
import type { SshLogin } from "./ssh/login.ts";
import type { SshProcess } from "./ssh/process.ts";

export interface Outcome {
  readonly code: number;
  /** The end of the script's output, up to `outputBytesMax` each. If it never started, that of the login and sudo. */
  readonly stdout: string;
  readonly stderr: string;
}

/** The session's input also carries the next script, so the length must be known. */
interface SizedInput {
  readonly bytes: number;
  readonly chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

const outputBytesMax = 64 * 1024;
const sshFailed = 255;
const lastErrorsMs = 5000;
/** sudo and non-interactive logins leave out some of these directories, and keep the user's umask. */
const preamble =
  'export PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"; umask 022';

export class RemoteShell implements AsyncDisposable {
  readonly login: SshLogin;
  readonly #ssh: SshProcess;
  readonly #signal: AbortSignal;
  #sudo = "";
  #password: string | null = null;

  private constructor(login: SshLogin, ssh: SshProcess, signal: AbortSignal) {
    this.login = login;
    this.#ssh = ssh;
    this.#signal = signal;
    if (signal.aborted) ssh.child.kill();
    signal.addEventListener("abort", () => ssh.child.kill());
  }

  /** `signal` ends the session. `askPassword` is called if sudo needs one. Throws AgentError. */
  static async open(
    login: SshLogin,
    signal: AbortSignal,
    askPassword: (prompt: string) => Promise<string | null>,
  ): Promise<RemoteShell> {
    const shell = new RemoteShell(login, await login.startShell(), signal);
    try {
      await shell.#becomeRoot(askPassword);
      return shell;
    } catch (error) {
      await shell[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Throws AgentError if ssh itself fails, and what `input` throws. */
  async run(script: string, input: string | SizedInput = ""): Promise<Outcome> {
    const sized =
      typeof input === "string" ? { bytes: Buffer.byteLength(input), chunks: [Buffer.from(input)] } : input;
    const { child, ended } = this.#ssh;
    const mark = randomUUID();
    using stdout = collect(child.stdout, mark);
    using stderr = collect(child.stderr, mark);
    child.stdin.write(this.#commandOf(script, sized.bytes, mark));
    const finished = async (): Promise<"finished"> => {
      // The shell and sudo-rs read ahead, and would take input that arrives earlier.
      await stdout.isReading;
      this.#ssh.markLoggedIn();
      await this.#send(sized);
      await stdout.hasEnded;
      // A startup file may have redirected standard error.
      await Promise.race([stderr.hasEnded, pause(lastErrorsMs, null, { ref: false })]);
      return "finished";
    };
    const end = await Promise.race([finished(), ended]);
    if (this.#signal.aborted) throw failure("interrupted; run the same command again to finish");
    if (end === "finished") return { code: stdout.code, stdout: stdout.text, stderr: stderr.text };
    // A forced command can succeed in place of the shell.
    const outcome = {
      code: end || 1,
      stdout: stdout.text,
      stderr: this.#ssh.output.replaceAll(`${mark} start`, ""),
    };
    if (end !== null && end !== sshFailed) return outcome;
    throw failure(sshProblem(this.login.destination, reasonOf(outcome)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ssh.child.stdin.end();
    this.#ssh.child.kill();
    await this.#ssh.ended;
  }

  /** Lines that begin with `mark` separate the script's output from banners, the user's startup files and sudo's prompt. */
  #commandOf(script: string, inputBytes: number, mark: string): string {
    const print = (event: string): string => `echo ${mark} ${event}; echo ${mark} ${event} >&2`;
    // printf is part of the shell, so the password is in no command line.
    const password = this.#password === null ? "" : `printf '%s\\n' ${quoted(this.#password)}; `;
    const input = `${password}${inputBytes > 0 ? `head -c ${inputBytes}` : ":"}`;
    const command = `${this.#sudo}sh -c ${quoted(`${preamble}; ${print("start")}; ${script}`)}`;
    // Input that the script leaves unread must not reach the shell.
    return `{ ${input} || kill $$; } | { ${command}; echo ${mark} $?; cat >/dev/null; }; ${print("end")}\n`;
  }

  async #send({ bytes, chunks }: SizedInput): Promise<void> {
    let left = bytes;
    for await (const chunk of chunks) {
      left -= chunk.length;
      if (left < 0) break;
      if (await new Promise((resolve) => this.#ssh.child.stdin.write(chunk, resolve))) return;
    }
    if (left !== 0) throw failure("the file changed while it was being copied; repeat the command");
  }

  async #becomeRoot(askPassword: (prompt: string) => Promise<string | null>): Promise<void> {
    const { destination } = this.login;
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
    const remedy = "log in as root, or allow this user to run sudo without requiretty";
    const advice =
      this.#password === null
        ? `${remedy}; a password needs a terminal here, or else set NOPASSWD`
        : `if the password was mistyped, repeat the command; otherwise ${remedy}`;
    throw failure(`sudo failed for ${destination} (${reasonOf(outcome)}); ${advice}`);
  }
}

/** It changes as output arrives. */
interface Output extends Disposable {
  readonly text: string;
  readonly code: number;
  /** The script has started, or has failed to. Its input is consumed in either case. */
  readonly isReading: Promise<void>;
  readonly hasEnded: Promise<void>;
}

function collect(stream: Readable, mark: string): Output {
  const [reading, ending] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const markLine = new RegExp(`${mark} (\\w+)\r?\n`);
  const receive = (chunk: string): void => {
    output.text += chunk;
    for (let match = markLine.exec(output.text); match; match = markLine.exec(output.text)) {
      const [line, event] = match;
      const before = event === "start" ? "" : output.text.slice(0, match.index);
      output.text = before + output.text.slice(match.index + line.length);
      reading.resolve();
      if (event === "end") ending.resolve();
      else if (event !== "start") output.code = Number(event);
    }
    output.text = output.text.slice(-outputBytesMax);
  };
  const output = {
    text: "",
    code: 1,
    isReading: reading.promise,
    hasEnded: ending.promise,
    [Symbol.dispose]: () => void stream.off("data", receive),
  };
  stream.setEncoding("utf8").on("data", receive);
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
