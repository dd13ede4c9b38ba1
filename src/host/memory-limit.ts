/** The memory limit of this process, and how it is divided (docs/reference/memory.md). */
import { totalmem } from "node:os";
import { dirname, join, relative } from "node:path";
import { getHeapStatistics } from "node:v8";
import { readOrEmpty } from "./read-file.ts";

const mib = 2 ** 20;
/** For the runtime, LevelDB and the Raft log. */
const fixedBytes = 128 * mib;
/** The clients' share of a limit that was not chosen for this agent, and may be that of a whole machine. */
const detectedClientBytesMax = 256 * mib;
const listCacheBytesMax = 64 * mib;
/** The largest message that gRPC clients accept. */
const messageBytesMax = 2048 * mib;

export interface MemoryLimit {
  readonly bytes: number;
  readonly source: "flag" | "cgroup" | "machine";
}

export interface MemoryShares {
  readonly clientBytes: number;
  readonly indexBytes: number;
  readonly listCacheBytes: number;
  /** The largest single response, given the current size of the index. */
  responseBytes(indexBytes: number): number;
}

export function memoryLimit(flagBytes: number | undefined): MemoryLimit {
  if (flagBytes !== undefined) return { bytes: flagBytes, source: "flag" };
  const [cgroup, machine] = [cgroupLimit(readOrEmpty), totalmem()];
  return cgroup < machine ? { bytes: cgroup, source: "cgroup" } : { bytes: machine, source: "machine" };
}

/** The resident size. Reading it needs /proc and a free file descriptor; without them, V8's heap and buffers stand in for it. */
export function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    const heap = getHeapStatistics();
    return heap.total_physical_size + heap.external_memory;
  }
}

/** About half of the limit is left unassigned, because freed memory stays in use until the next garbage collection. */
export function memoryShares(
  { bytes, source }: MemoryLimit,
  { requestBytesMax, heapBytesMax }: { readonly requestBytesMax: number; readonly heapBytesMax: number },
): MemoryShares {
  const rest = Math.max(bytes - fixedBytes, fixedBytes);
  const share = Math.min(rest / 6, source === "flag" ? heapBytesMax / 4 : detectedClientBytesMax);
  const clientBytes = Math.floor(Math.max(share, 4 * requestBytesMax));
  return {
    clientBytes,
    indexBytes: Math.floor(Math.min(rest / 4, heapBytesMax / 2)),
    listCacheBytes: Math.floor(Math.min(rest / 48, listCacheBytesMax)),
    responseBytes: (indexBytes) => Math.min((rest - share - indexBytes) / 2, 2 * messageBytesMax),
  };
}

/** The lowest limit of this process's cgroup and its visible ancestors, v1 or v2; infinity if there is none. See cgroups(7). */
export function cgroupLimit(read: (path: string) => string): number {
  const groups = read("/proc/self/cgroup");
  const v1 = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(groups)?.[1];
  const group = v1 ?? /^0::(.*)$/m.exec(groups)?.[1];
  let limit = Number.POSITIVE_INFINITY;
  if (group === undefined) return limit;
  const type = v1 === undefined ? / - cgroup2 / : / - cgroup \S+ \S*\bmemory\b/;
  const file = v1 === undefined ? "memory.max" : "memory.limit_in_bytes";
  for (const line of read("/proc/self/mountinfo").split("\n")) {
    if (!type.test(line)) continue;
    const [, , , root = "/", mount = "/"] = line.split(" ");
    const below = relative(root, group);
    if (below.startsWith("..")) continue;
    for (let path = below; ; path = dirname(path)) {
      limit = Math.min(limit, Number(read(join(mount, path, file))) || limit);
      if (path === ".") break;
    }
  }
  return limit;
}
