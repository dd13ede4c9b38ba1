/** Measures this host's disks. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, fdatasyncSync, writeSync } from "node:fs";
import { open, realpath, statfs, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { AgentConfig } from "../../agent/config/config.ts";
import { completedWrites, mountOf, PendingWrite } from "../../apps/monitoring/health/core/disks.ts";
import { DiskProbe } from "../../apps/monitoring/health/host/disk-probe.ts";
import { volumesDirectory } from "../../apps/spec/model/volumes.ts";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import type { DiskReport } from "../../units/core/host-checks.ts";
import { hostTimings } from "../../units/core/host-timings.ts";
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
export async function writeFacts(config: AgentConfig): Promise<Pick<Facts, "fsync" | "diskFault">> {
  const store = directoriesOf(config);
  const others = ["/var/lib/containers", volumesDirectory].filter((path) => existsSync(path));
  for (const path of [...store, ...others])
    if (await isHung(path))
      return { fsync: { unknown: "a disk does not respond" }, diskFault: { fault: "hung", path } };
  return {
    fsync: await fsyncFacts(config),
    diskFault: await firstFault([config.dataDir, ...store.slice(1), ...others]),
  };
}

/** A child makes this write, because a process cannot exit while one of its threads waits for a disk. */
async function isHung(path: string): Promise<boolean> {
  const script = 'set -C; exec >"$0"; rm -- "$0"; exec dd if=/dev/zero bs=4096 count=1 conv=fsync';
  const child = spawn("/bin/sh", ["-c", script, join(path, testFile)], { stdio: "ignore", detached: true });
  const exited = once(child, "exit").catch(() => []);
  const mount = mountOf(await realpath(path), readOrEmpty("/proc/self/mountinfo"));
  const write = new PendingWrite();
  while (!(await Promise.race([exited, delay(hostTimings.check, null, { ref: false })])))
    if (write.isHungAfter(mount ? completedWrites(mount, readOrEmpty("/proc/diskstats")) : 0)) return true;
  return false;
}

async function firstFault(paths: readonly string[]): Promise<DiskReport | undefined> {
  for (const path of paths) {
    const probe = new DiskProbe(path);
    const fault = await probe.run().finally(() => probe.close());
    if (fault) return { fault, path };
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
