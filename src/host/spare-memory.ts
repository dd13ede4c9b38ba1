/**
 * Memory of this process that nobody needs, given back to the kernel: garbage, what was freed and lies in malloc's arenas, and pages of the
 * executable that were run or read once (V8's and Node's initialisation, the snapshot, the code cache). These are clean copies of the file,
 * so the kernel may drop them; what is used again comes back from the page cache by a minor fault. When to do it: memory-keeper.ts.
 */
import { readFileSync, readlinkSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { garbageCollector } from "./collect-garbage.ts";
import type { MemoryHost } from "./memory-keeper.ts";
import { readOrEmpty } from "./read-file.ts";

/** madvise(2). */
const MADV_DONTNEED = 4;
/** V8's default for the number of full collections after which it discards the bytecode of a function that has not run. */
const usualCodeAge = 6;

interface Mapping {
  readonly start: bigint;
  readonly bytes: number;
}

/**
 * Mappings of the executable at `path` that cannot be written and hold no page of their own, from the text of /proc/self/smaps (proc(5)).
 * A mapping with relocated pages would lose them.
 */
export function cleanMappings(smaps: string, path: string): Mapping[] {
  const mappings: Mapping[] = [];
  for (const text of smaps.split(/\n(?=[0-9a-f]+-[0-9a-f]+ )/)) {
    const match = /^([0-9a-f]+)-([0-9a-f]+) r-[x-]p \S+ \S+ \S+ +(.*)$/m.exec(text);
    if (!match || match[3] !== path || !/^Anonymous: +0 kB$/m.test(text)) continue;
    const start = BigInt(`0x${match[1]}`);
    mappings.push({ start, bytes: Number(BigInt(`0x${match[2]}`) - start) });
  }
  return mappings;
}

/** This process, for the keeper of its memory. */
export class ProcessMemory implements MemoryHost {
  #looked = performance.eventLoopUtilization();
  #opened: Promise<() => void> | null = null;

  /** 0 where /proc is not mounted. */
  anonymousBytes(): number {
    return 1024 * Number(/^RssAnon:\s+(\d+) kB$/m.exec(readOrEmpty("/proc/self/status"))?.[1] ?? 0);
  }

  busyShare(): number {
    const before = this.#looked;
    this.#looked = performance.eventLoopUtilization();
    return performance.eventLoopUtilization(this.#looked, before).utilization;
  }

  /**
   * Of the whole heap; it holds the loop for some milliseconds at a time, and V8 keeps no free pages for later then, as it does otherwise:
   * 25 MB of them after the start of 200 units. V8 has no call for this. But after each young collection it asks itself whether so much of
   * the room is used that it should begin, and how dear memory is, and its flags say both.
   */
  beginCollection(): void {
    const collect = garbageCollector();
    const young = { type: "minor" } as const;
    setFlagsFromString("--memory-saver-mode");
    // Last, and nothing is allocated after it: an old collection that begins before the young one is finished in its place, in one turn.
    setFlagsFromString("--incremental-marking-hard-trigger=1");
    collect(young);
    setFlagsFromString("--incremental-marking-hard-trigger=0");
    setFlagsFromString("--no-memory-saver-mode");
  }

  /** V8 reads the age throughout a collection. Its flags that force the flushing can crash it. */
  dropsCode(drops: boolean): void {
    setFlagsFromString(`--bytecode-old-age=${drops ? 1 : usualCodeAge}`);
  }

  /** Loads koffi. Does nothing where /proc is not mounted or the addon does not load. */
  async release(): Promise<void> {
    try {
      this.#opened ??= openRelease();
      (await this.#opened)();
    } catch {
      // It is only memory: an agent that cannot give it back runs as well.
    }
  }
}

/** Looks once for what can be given back, which takes as long as to give it back: the mappings of an executable stay as they are. */
async function openRelease(): Promise<() => void> {
  const mappings = cleanMappings(readFileSync("/proc/self/smaps", "latin1"), readlinkSync("/proc/self/exe"));
  const { libc } = await import("./libc.ts");
  const trim = libc.func("int malloc_trim(size_t)");
  const madvise = libc.func("int madvise(uintptr_t, size_t, int)");
  return () => {
    trim(0);
    for (const { start, bytes } of mappings) madvise(start, bytes, MADV_DONTNEED);
  };
}
