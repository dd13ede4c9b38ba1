/** Processor time as the kernel counts it; see proc(5). */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";

/** In hundredths of a second on every Linux that Node runs on. */
const ticksPerSecond = 100;

/** What this process has used (`self`), and its children, with theirs, that have ended and were waited for (`children`). */
export function cpuSeconds(): { readonly self: number; readonly children: number } {
  const stat = readFileSync("/proc/self/stat", "utf8");
  // The name, in parentheses, may hold anything; utime is the twelfth field after it.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [user, system, childrenUser, childrenSystem] = fields.slice(11, 15).map(Number) as [
    number,
    number,
    number,
    number,
  ];
  return {
    self: (user + system) / ticksPerSecond,
    children: (childrenUser + childrenSystem) / ticksPerSecond,
  };
}

const windowSeconds = 1.5;
const spareCpusMin = 0.4;

/** Lets callers go on while the machine's CPUs are idle, or run work of a low priority. */
export class SpareCpu {
  #window: Promise<{ cpus: number }> | null = null;

  /** Resolves when a spare CPU was found that no other caller has claimed, or when it is no longer needed. */
  async claim(isNeeded: () => boolean): Promise<void> {
    while (isNeeded()) {
      this.#window ??= this.#measure();
      const spare = await this.#window;
      if (spare.cpus-- >= spareCpusMin) return;
    }
  }

  async #measure(): Promise<{ cpus: number }> {
    const before = spareSeconds();
    await pause(windowSeconds * 1000);
    this.#window = null;
    return { cpus: (spareSeconds() - before) / windowSeconds };
  }
}

function spareSeconds(): number {
  const [, , nice, , idle, iowait] = readFileSync("/proc/stat", "utf8").split(/\s+/, 6).map(Number);
  return (nice + idle + iowait) / ticksPerSecond;
}
