/** One ssh process, and what it prints on standard error. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { errnoOf, messageOf } from "../../../../base/errors.ts";
import { notInstalled } from "../core/ssh-problem.ts";

export interface SshPorts {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Prints lines on standard error, with their control characters escaped. */
  complain(...lines: string[]): void;
}

/** The ssh of a jump host outlives this one and keeps standard error open. */
export const lastOutputMs = 100;
/** A message is shown if the login is still waiting after this time. A quick login's banner would only clutter each command. */
const showAfterMs = 1000;
const outputCharactersMax = 64 * 1024;

export class SshProcess {
  readonly child: ChildProcessWithoutNullStreams;
  /** The exit code, once the output has been read. Null after a signal, or if ssh did not start. */
  readonly ended: Promise<number | null>;
  #output = "";
  #isWaiting: boolean;

  constructor([program, ...words]: readonly string[], ports: SshPorts, { detached = false } = {}) {
    const child = spawn(program!, words, { env: ports.environment, detached });
    this.child = child;
    this.#isWaiting = !ports.environment.AGENT_SSH_BATCH;
    // If ssh stops reading, its exit says why.
    child.stdin.on("error", () => {});
    child.stderr.setEncoding("utf8").on("data", (chunk: string) => {
      this.#output = (this.#output + chunk).slice(-outputCharactersMax);
      const lines = this.#isWaiting ? (chunk.match(/[^\r\n]+/g) ?? []) : [];
      if (lines.length > 0)
        setTimeout(() => this.#isWaiting && ports.complain(...lines), showAfterMs).unref();
    });
    this.ended = new Promise((resolve) => {
      child.on("error", (error) => {
        this.#output = errnoOf(error) === "ENOENT" ? notInstalled : messageOf(error);
        resolve(null);
      });
      child.once("close", resolve).once("exit", (code) => {
        this.#isWaiting = false;
        setTimeout(setImmediate, lastOutputMs, () => resolve(code));
      });
    });
  }

  get output(): string {
    return this.#output.trim();
  }

  /** Drops the messages of the login, and shows no further ones. */
  markLoggedIn(): void {
    this.#isWaiting = false;
    this.#output = "";
  }
}
