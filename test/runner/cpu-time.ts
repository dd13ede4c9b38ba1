/** Processor time as the kernel counts it; see proc(5). */
import { readFileSync } from "node:fs";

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

/** The time that the machine's CPUs have spent idle since it booted. */
export function idleSeconds(): number {
  const [, , , , idle, iowait] = readFileSync("/proc/stat", "utf8").split(/\s+/, 6).map(Number);
  return (idle + iowait) / ticksPerSecond;
}
