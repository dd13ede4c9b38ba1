/** A host for containers: a network namespace with the agent's CNI part in it, and the plugin as a runtime would call it. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { forwarderFile } from "../../../../../src/network/host/netns/forwarder.ts";
import { program as agentProgram } from "../../../../support/program.ts";

const helper = fileURLToPath(new URL("cni-agent.ts", import.meta.url));

export interface Answer {
  readonly status: number | null;
  /** The JSON on standard output; null if there was nothing. */
  // biome-ignore lint/suspicious/noExplicitAny: tests look into it as they like
  readonly result: any;
  readonly ms: number;
}

export interface Call {
  readonly config?: object;
  readonly environment?: Readonly<Record<string, string>>;
  /** Another plugin than ours. */
  readonly plugin?: string;
}

/** Why such a host cannot be made here, or false. */
export function whyNoHost(): string | false {
  if (process.getuid?.() !== 0) return "needs root to make network namespaces";
  const name = `argosy-probe-${process.pid}`;
  try {
    execFileSync("ip", ["netns", "add", name], { stdio: "ignore" });
    execFileSync("ip", ["netns", "del", name], { stdio: "ignore" });
    return false;
  } catch {
    return "needs the program ip, and a kernel that lets it make network namespaces";
  }
}

export class CniHost {
  readonly name = `argosy-cni-${randomBytes(4).toString("hex")}`;
  readonly directory = mkdtempSync(join(tmpdir(), "argosy-cni-"));
  readonly #containers = new Set<string>();
  #agent: ChildProcess | null = null;

  constructor(subnetEnv: string) {
    execFileSync("ip", ["netns", "add", this.name]);
    this.run("ip", "link", "set", "lo", "up");
    writeFileSync(this.subnetFile, subnetEnv);
    for (const type of ["argosy", "flannel", "loopback"]) {
      const [path, ...words] = agentProgram;
      const program = { path, argv: [type, ...words, this.#socket] };
      writeFileSync(join(this.directory, type), forwarderFile({ socket: this.#socket, program })!, {
        mode: 0o755,
      });
    }
  }

  get subnetFile(): string {
    return join(this.directory, "subnet.env");
  }

  get #socket(): string {
    return join(this.directory, "run", "cni.sock");
  }

  async startAgent(): Promise<void> {
    const options = JSON.stringify({ socket: this.#socket, subnetFile: this.subnetFile });
    this.#agent = spawn("ip", ["netns", "exec", this.name, process.execPath, helper, options], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      env: { ...process.env, NODE_OPTIONS: "" },
    });
    await once(this.#agent, "message");
  }

  async stopAgent(): Promise<void> {
    const agent = this.#agent;
    if (!agent) return;
    this.#agent = null;
    agent.send("stop");
    await once(agent, "exit");
  }

  /** Of the agent's first thread: its namespace, and the longest turn of its loop since it was last asked. */
  async facts(): Promise<{ namespace: string; longestTurnMs: number }> {
    this.#agent!.send("facts");
    const [facts] = await once(this.#agent!, "message");
    return facts;
  }

  /** Makes an empty network namespace and gives its name. */
  container(name: string): string {
    const full = `${this.name}-${name}`;
    execFileSync("ip", ["netns", "add", full]);
    this.#containers.add(full);
    return full;
  }

  removeContainer(name: string): void {
    execFileSync("ip", ["netns", "del", name]);
    this.#containers.delete(name);
  }

  /** Calls the plugin for a container, as a runtime does. */
  async call(
    command: string,
    container: string,
    { config = {}, environment = {}, plugin }: Call = {},
  ): Promise<Answer> {
    const type = "type" in config ? String(config.type) : "argosy";
    const child = spawn("ip", ["netns", "exec", this.name, plugin ?? join(this.directory, type)], {
      stdio: ["pipe", "pipe", "inherit"],
      env: {
        CNI_COMMAND: command,
        CNI_CONTAINERID: container,
        CNI_NETNS: `/run/netns/${container}`,
        CNI_IFNAME: "eth0",
        CNI_PATH: "/usr/lib/cni",
        PATH: process.env.PATH,
        ...environment,
      },
    });
    const start = performance.now();
    const ipam = { dataDir: join(this.directory, "addresses") };
    child.stdin.end(JSON.stringify({ cniVersion: "1.0.0", name: "net", type, ipam, ...config }));
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
    const [status] = await once(child, "close");
    return { status, result: output === "" ? null : JSON.parse(output), ms: performance.now() - start };
  }

  /** Runs a program in the host's namespace; gives what it prints. */
  run(...[program, ...args]: [string, ...string[]]): string {
    return this.inside(this.name, program, ...args);
  }

  /** Runs a program in a container. Throws if it fails. */
  inside(container: string, ...command: string[]): string {
    return execFileSync("ip", ["netns", "exec", container, ...command], {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "pipe"],
    });
  }

  async close(): Promise<void> {
    await this.stopAgent();
    for (const name of [...this.#containers, this.name]) execFileSync("ip", ["netns", "del", name]);
    rmSync(this.directory, { recursive: true, force: true });
  }
}
