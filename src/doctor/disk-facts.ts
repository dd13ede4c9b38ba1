/** Measures this host's disks. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, fdatasyncSync, writeSync } from "node:fs";
import { open, realpath, statfs, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { diskProblem } from "../apps/health/core/messages.ts";
import { DiskProbe } from "../apps/health/host/disk-probe.ts";
import { volumesDirectory } from "../apps/spec/volumes.ts";
import { errnoOf, messageOf } from "../base/errors.ts";
import type { Problem } from "../base/problem.ts";
import type { AgentConfig } from "../config/config.ts";
import { hostTimings } from "../units/core/host-timings.ts";
import type { DiskFacts, Facts } from "./core/facts.ts";

const fsyncLimits = { samples: 31, totalMs: 500 } as const;
const testFile = `.doctor-${process.pid}`;

/** The data directory, then the directory of the write-ahead log if that is another; or their nearest existing parents. */
function directoriesOf({ dataDir, store }: AgentConfig): string[] {
  const existing = (path: string): string => (existsSync(path) ? path : existing(dirname(path)));
  const walDir = store.type === "member" ? store.server.walDir : undefined;
  return [...new Set([dataDir, walDir ?? dataDir].map(existing))];
}

export function diskFacts(config: AgentConfig): Promise<DiskFacts[]> {
  return Promise.all(
    directoriesOf(config).map((path) =>
      statfs(path).then(
        ({ bavail, blocks, bsize }) => ({ path, freeBytes: bavail * bsize, totalBytes: blocks * bsize }),
        (error) => ({ unknown: `cannot read the free space of ${path} (${errnoOf(error)})` }),
      ),
    ),
  );
}

/** Runs the agent's own check on the usual directories. A running agent also checks the disk of each volume. */
export async function writeFacts(config: AgentConfig): Promise<Pick<Facts, "fsync" | "diskProblem">> {
  const store = directoriesOf(config);
  const others = ["/var/lib/containers", volumesDirectory].filter((path) => existsSync(path));
  for (const path of [...store, ...others])
    if (await isHung(path))
      return { fsync: { unknown: "a disk does not respond" }, diskProblem: diskProblem("hung", path) };
  return {
    fsync: await fsyncFacts(config),
    diskProblem: await firstProblem([config.dataDir, ...store.slice(1), ...others]),
  };
}

/** A child makes this write, because a process cannot exit while one of its threads waits for a disk. */
async function isHung(path: string): Promise<boolean> {
  const script = 'set -C; exec >"$0"; rm -- "$0"; exec dd if=/dev/zero bs=4096 count=1 conv=fsync';
  const child = spawn("/bin/sh", ["-c", script, join(path, testFile)], { stdio: "ignore", detached: true });
  const signal = AbortSignal.timeout(hostTimings.hungDisk);
  return once(child, "exit", { signal }).then(
    () => false,
    () => signal.aborted,
  );
}

async function firstProblem(paths: readonly string[]): Promise<Problem | undefined> {
  for (const path of paths) {
    const probe = new DiskProbe(path);
    const fault = await probe.run().finally(() => probe.close());
    if (fault) return diskProblem(fault, path);
  }
  return undefined;
}

async function fsyncFacts(config: AgentConfig): Promise<Facts["fsync"]> {
  if (config.role === "worker") return { unknown: "not measured on a worker" };
  const path = directoriesOf(config).at(-1)!;
  const block = Buffer.alloc(4096, 1);
  try {
    const name = join(await realpath(path), testFile);
    await using file = await open(name, "wx", 0o600);
    await unlink(name);
    await file.write(block);
    await file.datasync();
    const samplesMs: number[] = [];
    const end = performance.now() + fsyncLimits.totalMs;
    do {
      const start = performance.now();
      writeSync(file.fd, block, 0, block.length, 0);
      fdatasyncSync(file.fd);
      samplesMs.push(performance.now() - start);
    } while (samplesMs.length < fsyncLimits.samples && performance.now() < end);
    return { path, samplesMs };
  } catch (error) {
    return { unknown: `cannot write to ${path} (${errnoOf(error) ?? messageOf(error)})` };
  }
}
