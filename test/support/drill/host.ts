/**
 * One host of a drill: an address of its own on loopback, a directory in place of /, an agent that may run, and a shell in which commands
 * run as they stand on the page. What the page takes for granted of a real host comes in by the environment.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { inTime, membersNotReady, until as within } from "../until.ts";

const executable = fileURLToPath(new URL("../../../dist/agent", import.meta.url));
/** Why no drill can be run, or false. */
export const executableMissing: string | false =
  !existsSync(executable) && "dist/agent is not there; make it with: npm run build";
/** As many agents as there are in a drill need their time on a busy machine. */
export const patienceMs = 240_000;
/** Each attempt starts a process, and a membership change is rejected for five seconds after a member has connected. */
const retryMs = 2500;

/** The scripts that stand for programs of a host. */
export function writePrograms(root: string): void {
  const bin = join(root, "bin");
  mkdirSync(bin, { recursive: true });
  const script = (name: string, text: string): void => {
    writeFileSync(join(bin, name), `#!/bin/bash\n${text}\n`);
    chmodSync(join(bin, name), 0o755);
  };
  script("agent", `exec "${executable}" "$@"`);
  // scp [-r] FILE HOST:PATH: the path was written for this host, and means the same one there.
  script(
    "scp",
    `[ "$1" = -r ] && shift; to="\${2%%:*}"; there="$ROOT/h\${to##*.}"; path="\${2#*:}"; path="\${path#$HERE/}"; mkdir -p "$there/$path"; cp -a "$1" "$there/$path"`,
  );
}

export class DrillHost {
  readonly name: string;
  readonly #root: string;
  readonly #prefix: string;
  readonly #more: Readonly<Record<string, string>>;
  #child: ChildProcess | null = null;
  #log = "";

  /** `prefix` takes the place of `10.0.0`. `more` flags come in by the environment. */
  constructor(
    name: string,
    options: {
      readonly root: string;
      readonly prefix: string;
      readonly more: Readonly<Record<string, string>>;
    },
  ) {
    this.name = name;
    this.#root = options.root;
    this.#prefix = options.prefix;
    this.#more = options.more;
    mkdirSync(join(this.directory, "var/lib"), { recursive: true });
  }

  get directory(): string {
    return join(this.#root, this.name);
  }

  get #scheme(): string {
    return this.#more["cert-file"] === undefined ? "http" : "https";
  }

  get endpoint(): string {
    return `${this.#scheme}://${this.#prefix}.${this.name.slice(1)}:2379`;
  }

  get isRunning(): boolean {
    return this.#child !== null && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Runs `agent run ...` in the background. */
  begin(line: string): void {
    this.#log = "";
    const [, ...words] = this.#local(line).split(/\s+/);
    const child = spawn(join(this.#root, "bin/agent"), words, {
      cwd: this.directory,
      env: this.#environment(),
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.#log = (this.#log + text).slice(-20_000);
      });
    }
    this.#child = child;
  }

  /** Until it serves, or has ended; what it said. */
  async settled(): Promise<{ readonly text: string; readonly serves: boolean }> {
    const serves = (): boolean => this.#log.includes("ready to serve client requests");
    await within(`the agent on ${this.name} serves`, () => serves() || !this.isRunning, {
      withinMs: patienceMs,
    });
    return { text: this.#log, serves: serves() };
  }

  /** Runs one line of the page to its end; what it printed. Tries again where the page says so. Throws if it fails. */
  async run(line: string): Promise<string> {
    let last = "";
    const attempt = async (): Promise<string | null> => {
      const { code, text } = await this.#shell(this.#local(line));
      if (code === 0) return `${text} `;
      if (!membersNotReady.test(text)) throw new Error(`on ${this.name}: ${line}: ${text}`);
      last = text;
      await pause(retryMs);
      return null;
    };
    return within(`on ${this.name}: ${line}`, attempt, { withinMs: patienceMs }).catch((error) => {
      throw new Error(`${error instanceof Error ? error.message : error} ${last}`);
    });
  }

  async end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const child = this.#child;
    if (child === null || !this.isRunning) return;
    const gone = new Promise((resolve) => child.once("exit", resolve));
    child.kill(signal);
    await inTime(`the agent on ${this.name} exits`, gone);
  }

  /** Everything under /var/lib. */
  wipe(): void {
    rmSync(join(this.directory, "var/lib"), { recursive: true, force: true });
    mkdirSync(join(this.directory, "var/lib"), { recursive: true });
  }

  /** Turns some bits in the middle of what the log holds. */
  damage(): void {
    const wal = join(this.directory, "var/lib/argosy/member/wal");
    const file = join(wal, readdirSync(wal).sort()[0]!);
    const bytes = readFileSync(file);
    let end = bytes.length;
    while (end > 0 && bytes[end - 1] === 0) end--;
    bytes.fill(0xa5, end >> 1, (end >> 1) + 16);
    writeFileSync(file, bytes);
  }

  /** The page's addresses and paths as they are here. */
  #local(line: string): string {
    return line
      .replaceAll("http://", `${this.#scheme}://`)
      .replaceAll("10.0.0.", `${this.#prefix}.`)
      .replaceAll("/var/lib/", `${join(this.directory, "var/lib")}/`);
  }

  /** The text is what it printed, or why it failed. Its input is a socket, for which bash would read somebody's .bashrc. */
  #shell(line: string): Promise<{ code: number; text: string }> {
    return new Promise((resolve) => {
      const options = { cwd: this.directory, env: this.#environment(), timeout: patienceMs };
      execFile("/bin/bash", ["--norc", "-c", line], options, (error, stdout, stderr) => {
        resolve(error === null ? { code: 0, text: stdout } : { code: Number(error.code ?? 1), text: stderr });
      });
    });
  }

  #environment(): Record<string, string> {
    return {
      PATH: `${join(this.#root, "bin")}:${process.env.PATH ?? ""}`,
      ROOT: this.#root,
      HERE: this.directory,
      AGENT_ENDPOINT: this.endpoint,
      AGENT_LISTEN_CLIENT_URLS: this.endpoint,
      AGENT_UNITS: "off",
      AGENT_NETWORK: "off",
      AGENT_ELECTION_TIMEOUT: "1000",
      AGENT_HEARTBEAT_INTERVAL: "100",
      ...Object.fromEntries(
        Object.entries(this.#more).map(([flag, value]) => [
          `AGENT_${flag.toUpperCase().replaceAll("-", "_")}`,
          value,
        ]),
      ),
    };
  }
}
