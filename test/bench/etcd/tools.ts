/** Builds etcd and the load generators from go.mod, runs them, and reads what a server has used. */
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { root, type Subject } from "../server.ts";
import type { Load } from "./workloads.ts";

const run = promisify(execFile);
const benchmark = join(root, "dist/bench/benchmark");
const httpLoad = join(root, "dist/bench/load");

export const currentEtcd: Subject = {
  name: "etcd",
  command: join(root, "dist/bench/etcd"),
  words: ["--log-level", "error"],
};

function build(output: string, source: string): Promise<unknown> {
  return run("go", ["build", "-o", output, source], { cwd: import.meta.dirname });
}

export async function buildGenerators(): Promise<void> {
  await build(benchmark, "go.etcd.io/etcd/v3/tools/benchmark");
  await build(httpLoad, ".");
}

/** Also drops the servers from the page cache, as after a boot. Returns etcd's version. */
export async function buildTools(subjects: readonly Subject[]): Promise<string> {
  await buildGenerators();
  await build(currentEtcd.command, "go.etcd.io/etcd/server/v3");
  // A file that was just written is cached in large pages, and a process is charged for all of each one that it touches.
  for (const { command } of subjects) {
    await run("sync", [command]);
    await run("dd", [`if=${command}`, "iflag=nocache", "count=0"]);
  }
  return (await run(currentEtcd.command, ["--version"])).stdout.split("\n")[0]!;
}

export interface Summary {
  readonly count: number;
  readonly perSecond: number;
  readonly p99Ms: number;
}

/** Runs a load. Of several summaries, `watch` and `watch-latency` count by their last, and `txn-mixed` by both. */
export async function generate(url: string, load: Load): Promise<Summary> {
  const words = [...load.split(" "), "--endpoints", url];
  const isHttp = words[0] === "--kind";
  const { stdout } = await run(isHttp ? httpLoad : benchmark, isHttp ? words : [...words, "--precise"], {
    maxBuffer: 2 ** 26,
  });
  const [, ...texts] = stdout.split("Summary:");
  if (texts.length === 0 || stdout.includes("Error distribution")) throw new Error(`${load}: ${stdout}`);
  const summaries = (words[0] === "txn-mixed" ? texts : texts.slice(-1)).map(readSummary);
  return {
    count: summaries.reduce((sum, { count }) => sum + count, 0),
    perSecond: summaries.reduce((sum, { perSecond }) => sum + perSecond, 0),
    p99Ms: Math.max(...summaries.map(({ p99Ms }) => p99Ms)),
  };
}

function readSummary(text: string): Summary {
  const number = (pattern: RegExp): number => Number(pattern.exec(text)?.[1]);
  const perSecond = number(/Requests\/sec:\s+(\S+)/);
  return { count: perSecond * number(/Total:\s+(\S+)/), perSecond, p99Ms: 1000 * number(/ 99% in (\S+)/) };
}

/** Bytes written so far to the device that holds `path`, by all processes (the kernel's Documentation/block/stat.rst). NaN if there is none. */
export async function deviceBytes(path: string): Promise<number> {
  await run("sync", ["--file-system", path]);
  const { stdout: device } = await run("stat", ["--format=%Hd:%Ld", path]);
  const file = `/sys/dev/block/${device.trim()}/stat`;
  return existsSync(file) ? 512 * Number(readFileSync(file, "latin1").trim().split(/ +/)[6]) : Number.NaN;
}

/** The CPU time of the generators that have ended. */
export function generatorSeconds(): number {
  const stat = readFileSync("/proc/self/stat", "latin1").split(") ")[1]!.split(" ");
  return (Number(stat[13]) + Number(stat[14])) / 100;
}

/** From /proc (proc(5)): CPU time and resident memory. */
export function usageOf(pid: number): {
  cpuSeconds: number;
  peakMb: number;
  residentMb: number;
} {
  const read = (name: string): string => readFileSync(`/proc/${pid}/${name}`, "latin1");
  const field = (name: string, label: string): number =>
    Number(new RegExp(`^${label}:\\s+(\\d+)`, "m").exec(read(name))?.[1]);
  const stat = read("stat").split(") ")[1]!.split(" ");
  return {
    cpuSeconds: (Number(stat[11]) + Number(stat[12])) / 100,
    peakMb: field("status", "VmHWM") / 1024,
    residentMb: field("status", "VmRSS") / 1024,
  };
}
