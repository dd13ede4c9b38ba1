/** Debian's etcdctl as a program: runs one command against an endpoint and gives what it printed. */
import { type ChildProcess, execFile, spawn } from "node:child_process";

export interface Printed {
  readonly stdout: string;
  readonly stderr: string;
  readonly exitCode: number;
}

/** An etcdctl: Debian's, or ours (our-etcdctl.ts). */
export interface Client {
  /** Runs a command to its end; `input` goes to its standard input. */
  run(endpoint: string, args: readonly string[], input?: string): Promise<Printed>;
  /** Starts one that goes on by itself. */
  start(endpoint: string, args: readonly string[], input?: string): RunningEtcdctl;
}

/** How a program is started. */
export interface Program {
  readonly file: string;
  /** Words before those of etcdctl. */
  readonly before: readonly string[];
  /** The v3 commands unless given. */
  readonly api?: "2" | "3";
}

const installed: Program = { file: "etcdctl", before: [] };

/** By itself etcdctl gives a busy machine five seconds, and a login two. It reads no variables for this. */
export const patience = ["--command-timeout=60s", "--dial-timeout=60s"];

/** Nothing of the caller's ETCDCTL_* settings may leak in. */
const environmentOf = (api: "2" | "3"): Record<string, string> => ({
  PATH: process.env.PATH ?? "",
  ETCDCTL_API: api,
});

/** Runs `etcdctl ARGS` to its end; `input` goes to its standard input. */
export function etcdctl(endpoint: string, args: readonly string[], input = ""): Promise<Printed> {
  return new Promise((resolve) => {
    const child = execFile(
      "etcdctl",
      [`--endpoints=${endpoint}`, ...patience, ...args],
      { env: environmentOf("3"), timeout: 120_000 },
      (error, stdout, stderr) => {
        resolve({ stdout, stderr, exitCode: error === null ? 0 : Number(error.code ?? -1) });
      },
    );
    // A command that is refused may be gone before it has read anything.
    child.stdin!.on("error", () => {});
    child.stdin!.end(input);
  });
}

/** A command that goes on by itself (watch, lease keep-alive). */
export class RunningEtcdctl {
  readonly #child: ChildProcess;
  #printed = "";
  #isClosed = false;
  #wake: () => void = () => {};

  /** `input` goes to its standard input, which stays open. */
  constructor(endpoint: string, args: readonly string[], input?: string, program: Program = installed) {
    this.#child = spawn(program.file, [...program.before, `--endpoints=${endpoint}`, ...args], {
      argv0: "etcdctl",
      env: environmentOf(program.api ?? "3"),
      stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
    });
    this.#child.stdin?.write(input ?? "");
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      stream.on("data", (chunk: Buffer) => {
        this.#printed += chunk.toString("utf8");
        this.#wake();
      });
    }
    // "exit" can precede the last output.
    this.#child.on("close", () => {
      this.#isClosed = true;
      this.#wake();
    });
  }

  /** All output so far, whole lines, as soon as `holds` is true of it. Throws if the program ends before. */
  async until(holds: (printed: string) => boolean): Promise<string> {
    while (!this.#printed.endsWith("\n") || !holds(this.#printed)) {
      if (this.#isClosed) throw new Error(`etcdctl ended: ${this.#printed}`);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#printed;
  }

  /** All output so far. */
  get printed(): string {
    return this.#printed;
  }

  /** Null while it runs, and for who died of a signal. */
  get exitCode(): number | null {
    return this.#child.exitCode;
  }

  /** All output, once it has ended by itself. */
  async end(): Promise<string> {
    if (!this.#isClosed) await new Promise((resolve) => this.#child.once("close", resolve));
    return this.#printed;
  }

  stop(): Promise<void> {
    return this.#signal("SIGKILL");
  }

  /** As by control-C: the program cleans up behind itself. */
  interrupt(): Promise<void> {
    return this.#signal("SIGINT");
  }

  async #signal(signal: NodeJS.Signals): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = new Promise((resolve) => this.#child.once("exit", resolve));
    this.#child.kill(signal);
    await exited;
  }
}

export const debian: Client = {
  run: etcdctl,
  start: (endpoint, args, input) => new RunningEtcdctl(endpoint, args, input),
};
