/** Builds etcd and the load generator from go.mod, runs the generator, and reads what a server process has used. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { argosy, root, type Subject } from "../server.ts";

const run = promisify(execFile);
const generator = join(root, "dist/bench/load");

export const currentEtcd: Subject = {
  name: "etcd",
  command: join(root, "dist/bench/etcd"),
  words: ["--log-level", "error"],
};

export async function buildGenerator(): Promise<void> {
  await run("go", ["build", "-o", generator, "."], { cwd: import.meta.dirname });
}

/** Also drops both servers from the page cache, as after a boot. Returns etcd's version. */
export async function buildTools(): Promise<string> {
  const cwd = import.meta.dirname;
  await buildGenerator();
  await run("go", ["build", "-o", currentEtcd.command, "go.etcd.io/etcd/server/v3"], { cwd });
  // A file that was just written is cached in large pages, and a process is charged for all of each one that it touches.
  for (const { command } of [argosy, currentEtcd]) {
    await run("sync", [command]);
    await run("dd", [`if=${command}`, "iflag=nocache", "count=0"]);
  }
  return (await run(currentEtcd.command, ["--version"])).stdout.split("\n")[0]!;
}

export interface Load {
  readonly kind: "put" | "txn" | "get" | "watch";
  readonly connections: number;
  readonly clients: number;
  readonly total: number;
  readonly valueBytes: number;
  /** Requests of earlier loads, whose keys are not to be written again. */
  readonly first?: number;
}

export async function generate(
  endpoint: string,
  { valueBytes, ...load }: Load,
): Promise<{ count: number; perSecond: number; p99Ms: number }> {
  const flags = Object.entries({ ...load, endpoint, "value-bytes": valueBytes });
  const words = flags.map(([name, value]) => `-${name}=${value}`);
  return JSON.parse((await run(generator, words)).stdout);
}

/** From /proc (proc(5)): CPU time, bytes sent to the block layer, and peak resident memory. */
export function usageOf(pid: number): {
  cpuSeconds: number;
  writtenBytes: number;
  peakMb: number;
  residentMb: number;
} {
  const read = (name: string): string => readFileSync(`/proc/${pid}/${name}`, "latin1");
  const field = (name: string, label: string): number =>
    Number(new RegExp(`^${label}:\\s+(\\d+)`, "m").exec(read(name))?.[1]);
  const stat = read("stat").split(") ")[1]!.split(" ");
  return {
    cpuSeconds: (Number(stat[11]) + Number(stat[12])) / 100,
    writtenBytes: field("io", "write_bytes"),
    peakMb: field("status", "VmHWM") / 1024,
    residentMb: field("status", "VmRSS") / 1024,
  };
}
