/** etcd's official Go client (test/clients/etcd-go), as a process that sends the requests of a workload. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import type { Call, End } from "../checker/operation.ts";
import { buildGo, run } from "./build.ts";

/** Builds the current client if the toolchain supports it, and otherwise one for Go 1.19. Returns the program's path. */
export async function buildEtcdGo(cache: string): Promise<string> {
  const minor = Number(/go1\.(\d+)/.exec(await run("go", ["version"]))?.[1]);
  const modfile = minor >= 26 ? "go.mod" : "go1.19.mod";
  const program = join(cache, `client-${minor}`);
  await buildGo("etcd-go", [`-modfile=${modfile}`, "-ldflags=-s -w", "-o", program, "."]);
  return program;
}

export interface GoRequest {
  /** Requests with the same endpoints share a client. */
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  /** The rate of the client's clock relative to the servers', at most 1. */
  readonly clockRate: number;
  /** A range, put, delete or txn, without a lease or a past revision. */
  readonly call: Call;
}

export class EtcdGo implements Disposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #pending = new Map<number, (end: End) => void>();
  #nextId = 0;

  constructor(program: string) {
    this.#child = spawn(program, { stdio: ["pipe", "pipe", "inherit"] });
    // The caller learns of an exit from `isRunning`.
    this.#child.stdin.on("error", () => {});
    createInterface({ input: this.#child.stdout }).on("line", (line) => {
      const { id, end } = JSON.parse(line) as { id: number; end: End };
      this.#pending.get(id)!(end);
      this.#pending.delete(id);
    });
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Any error gives the result "unknown", with the client's error text as its code. */
  send(request: GoRequest): Promise<End> {
    const id = this.#nextId++;
    this.#child.stdin.write(`${JSON.stringify({ id, ...request })}\n`);
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }
}
