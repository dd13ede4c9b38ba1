/** A built executable as users run it: under its link names, from a shell, with a server on loopback. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { attempt, type Outcome } from "../lab/command.ts";
import { post } from "./gateway-client.ts";
import { freePorts } from "./ports.ts";
import { inTime, until } from "./until.ts";

export const builtExecutable = fileURLToPath(new URL("../../dist/agent", import.meta.url));
export const notBuilt = existsSync(builtExecutable) ? false : "dist/agent is missing: run npm run build";

export const base64 = (text: string | Buffer): string => Buffer.from(text).toString("base64");

/** One server with fixed ports and a directory of its own. It can be stopped, and started again with another executable. */
export class BuiltAgent {
  readonly directory = mkdtempSync(join(tmpdir(), "argosy-built-"));
  readonly dataDir = join(this.directory, "data");
  readonly name: string;
  /** `host:port` of the client port. */
  readonly endpoint: string;
  readonly peerUrl: string;
  log = "";
  /** Words in front of every command, such as those of nsenter. */
  readonly #prefix: string[];
  #child: ChildProcess | undefined;

  private constructor(name: string, [client, peer]: number[], prefix: string[]) {
    this.#prefix = prefix;
    this.name = name;
    this.endpoint = `127.0.0.1:${client}`;
    this.peerUrl = `http://127.0.0.1:${peer}`;
  }

  static async create(name = "a", prefix: string[] = []): Promise<BuiltAgent> {
    return new BuiltAgent(name, await freePorts(2), prefix);
  }

  /** Resolves when the member has a leader. */
  async start(flags: Record<string, string> = {}, executable = builtExecutable): Promise<void> {
    const all = {
      name: this.name,
      "data-dir": this.dataDir,
      "initial-cluster": `${this.name}=${this.peerUrl}`,
      "listen-client-urls": `http://${this.endpoint}`,
      units: "off",
      network: "off",
      "bcrypt-cost": "4",
      ...flags,
    };
    this.link(executable);
    const words = Object.entries(all).map(([name, value]) => `--${name}=${value}`);
    const [command, ...rest] = [...this.#prefix, executable, "run", ...words];
    const child = spawn(command, rest, { stdio: ["ignore", "ignore", "pipe"] });
    this.#child = child;
    this.log = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      this.log += text;
    });
    await until(`${this.name} serves`, () => {
      if (child.exitCode !== null) throw new Error(`${this.name} did not start:\n${this.log}`);
      return ["agent started", "ready to serve client requests"].every((line) => this.log.includes(line));
    });
  }

  /** Makes `executable` the program behind the command names that `shell` finds. */
  link(executable = builtExecutable): void {
    const bin = join(this.directory, "bin");
    rmSync(bin, { recursive: true, force: true });
    mkdirSync(bin);
    for (const name of ["agent", "etcd", "etcdctl", "etcdutl", "fleetctl", "flanneld"])
      symlinkSync(executable, join(bin, name));
  }

  async takeLeadership(members: readonly BuiltAgent[], token?: string): Promise<void> {
    const statusOf = (member: BuiltAgent) => member.v3("maintenance/status", {}, token);
    const leader = await until("the members agree on a leader", async () => {
      const all = await Promise.all(members.map(statusOf));
      return members.find((_, at) => all.every(({ leader }) => leader === all[at].header.member_id));
    });
    const targetID = (await statusOf(this)).header.member_id;
    if (leader !== this) await leader.v3("maintenance/transfer-leadership", { targetID }, token);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const child = this.#child;
    if (!child || child.exitCode !== null || child.signalCode !== null) return;
    const gone = once(child, "exit");
    child.kill(signal);
    await inTime(`${this.name} exits`, gone);
  }

  async close(): Promise<void> {
    await this.stop("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Runs a bash script in the agent's directory, with every command pointed at the agent. */
  shell(script: string): Promise<Outcome> {
    const url = `http://${this.endpoint}`;
    const variables = `AGENT_ENDPOINT=${url} ETCDCTL_ENDPOINTS=${url} FLEETCTL_ENDPOINT=${url}`;
    const setUp = `set -o pipefail; cd ${this.directory}; export PATH=$PWD/bin:$PATH ${variables}`;
    return attempt([...this.#prefix, "bash", "-c", `${setUp}\n${script}`]);
  }

  /** The parsed body of a response with status 2xx; throws on any other. */
  async json(method: string, path: string, body?: unknown, token?: string) {
    const headers = { "content-type": "application/json", ...(token ? { authorization: token } : {}) };
    const text = body === undefined ? "" : JSON.stringify(body);
    const answer = await post(this.endpoint, path, text, { method, headers });
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.text}`);
    return answer.text === "" ? null : JSON.parse(answer.text);
  }

  /** One call of the JSON gateway. */
  v3(rpc: string, body: object = {}, token?: string) {
    return this.json("POST", `/v3/${rpc}`, body, token);
  }
}
