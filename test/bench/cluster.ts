/** Three servers of one kind on loopback, as processes that can be killed and started again. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { request } from "node:http";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "../support/ports.ts";
import { answers, memberWords, root, type Subject } from "./server.ts";

/** For a start, an election, and a member to catch up. */
const patienceMs = 120_000;

/** What a member says of itself; 64-bit numbers are text in the JSON of both. */
export interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly raftAppliedIndex?: string;
  readonly raftIndex?: string;
}

interface Member {
  readonly name: string;
  readonly clientPort: number;
  peerPort: number;
  /** It was added to the running cluster. */
  joins: boolean;
  child: ChildProcess | null;
  words: string;
}

export class BenchCluster implements AsyncDisposable {
  readonly #subject: Subject;
  readonly #directory: string;
  readonly #members: Member[];
  readonly #more: readonly string[];

  private constructor(subject: Subject, directory: string, members: Member[], more: readonly string[]) {
    this.#subject = subject;
    this.#directory = directory;
    this.#members = members;
    this.#more = more;
  }

  /** Starts `count` members with the flags in `more`, and waits until all serve. Throws with the last words of one that ends. */
  static async start(subject: Subject, count: number, more: readonly string[] = []): Promise<BenchCluster> {
    const directory = await mkdtemp(join(root, "dist", "bench-"));
    const ports = await freePorts(2 * count);
    const members = Array.from({ length: count }, (_, i): Member => {
      const [clientPort, peerPort] = [ports[2 * i]!, ports[2 * i + 1]!];
      return { name: `m${i}`, clientPort, peerPort, joins: false, child: null, words: "" };
    });
    const cluster = new BenchCluster(subject, directory, members, more);
    try {
      await Promise.all(members.map((_, i) => cluster.run(i)));
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  get size(): number {
    return this.#members.length;
  }

  endpoint(i: number): string {
    return `127.0.0.1:${this.#members[i]!.clientPort}`;
  }

  url(i: number): string {
    return `${this.#subject.tls ? "https" : "http"}://${this.endpoint(i)}`;
  }

  clientPort(i: number): number {
    return this.#members[i]!.clientPort;
  }

  pid(i: number): number {
    return this.#members[i]!.child!.pid!;
  }

  directory(i: number): string {
    return join(this.#directory, this.#members[i]!.name);
  }

  /** Starts that member and waits until it serves; the time from the spawn to its first answer. */
  async run(i: number): Promise<number> {
    const member = this.#members[i]!;
    const words = memberWords(this.#subject, {
      name: member.name,
      directory: this.directory(i),
      clientUrl: this.url(i),
      peerUrl: urlOf(member.peerPort),
      cluster: this.#members.map(({ name, peerPort }) => `${name}=${urlOf(peerPort)}`).join(","),
      more: member.joins ? [...this.#more, "--initial-cluster-state", "existing"] : this.#more,
    });
    const startedMs = performance.now();
    const child = spawn(this.#subject.command, words, {
      cwd: this.#directory,
      stdio: ["ignore", "ignore", "pipe"],
    });
    member.child = child;
    member.words = "";
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      member.words = (member.words + text).slice(-2000);
    });
    await within(async () => {
      if (child.exitCode !== null) throw new Error(`${this.#subject.name} does not serve: ${member.words}`);
      return answers(member.clientPort, this.#subject.tls);
    }, 1);
    return performance.now() - startedMs;
  }

  /** SIGKILL; resolves when the process is gone. `killed` is called right after the signal. */
  async kill(i: number, killed: () => void = () => {}): Promise<void> {
    const { child } = this.#members[i]!;
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    const exit = once(child, "exit");
    child.kill("SIGKILL");
    killed();
    await exit;
  }

  /** Removes a member that was killed, with its data, and adds a fresh one in its place; `run` starts it. */
  async replace(i: number): Promise<void> {
    const member = this.#members[i]!;
    const by = this.clientPort((i + 1) % this.size);
    const list = (await postJson(by, "/v3/cluster/member/list", {})) as {
      members: { ID: string; name?: string }[];
    };
    const { ID } = list.members.find(({ name }) => name === member.name)!;
    // Both refuse changes while somebody was connected for less than some seconds.
    await within(async () => (await postJson(by, "/v3/cluster/member/remove", { ID })) !== null, 200);
    await rm(this.directory(i), { recursive: true, force: true });
    member.peerPort = (await freePorts(1))[0]!;
    member.joins = true;
    const peerURLs = [urlOf(member.peerPort)];
    await within(async () => (await postJson(by, "/v3/cluster/member/add", { peerURLs })) !== null, 200);
  }

  async status(i: number): Promise<Status | null> {
    return (await postJson(this.clientPort(i), "/v3/maintenance/status", {})) as Status | null;
  }

  /** Who leads, as all who answer agree. */
  async leader(): Promise<number> {
    let leader = -1;
    await within(async () => {
      const all = await Promise.all(this.#members.map((_, i) => this.status(i)));
      const leaders = new Set(all.map((status) => status?.leader));
      const [id] = leaders;
      leader = all.findIndex((status) => status !== null && status.header.member_id === id);
      return leaders.size === 1 && leader >= 0;
    }, 20);
    return leader;
  }

  /** Resolves when that member has applied all that the others have committed at the moment of the call. */
  async caughtUp(i: number): Promise<void> {
    const others = this.#members.map((_, other) => other).filter((other) => other !== i);
    const all = await Promise.all(others.map((other) => this.status(other)));
    const goal = Math.max(...all.map((status) => Number(status?.raftAppliedIndex ?? 0)));
    await within(async () => Number((await this.status(i))?.raftAppliedIndex ?? 0) >= goal, 20);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map((_, i) => this.kill(i)));
    await rm(this.#directory, { recursive: true, force: true });
  }
}

/** Asks until it holds. Throws when that takes too long. */
export async function within(holds: () => Promise<boolean>, everyMs: number): Promise<void> {
  const endMs = performance.now() + patienceMs;
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`not so after ${patienceMs / 1000} s`);
    await delay(everyMs);
  }
}

/** The answer, or null if there is none or it is an error. */
export function postJson(port: number, path: string, body: object): Promise<unknown> {
  return new Promise((resolve) => {
    const options = { host: "127.0.0.1", port, path, method: "POST", agent: false, timeout: 10_000 };
    const call = request(options, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve(response.statusCode === 200 ? JSON.parse(text) : null));
      response.on("error", () => resolve(null));
    });
    call.on("error", () => resolve(null));
    call.on("timeout", () => call.destroy());
    call.end(JSON.stringify(body));
  });
}

function urlOf(port: number): string {
  return `http://127.0.0.1:${port}`;
}
