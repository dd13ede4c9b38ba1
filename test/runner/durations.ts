/** What each test file used in a recorded run. The figures only order, divide and limit a run. */
import { readFileSync, writeFileSync } from "node:fs";
import { groupOf } from "./groups.ts";
import type { FileOutcome } from "./test-run.ts";

interface Cost {
  readonly seconds: number;
  /** CPU seconds, including those of its lab hosts. */
  readonly cpu: number;
  readonly hosts?: number;
}

const path = new URL("./durations.json", import.meta.url);
const recorded: Record<string, Cost> = JSON.parse(readFileSync(path, "utf8"));

const isUnitTest = (file: string): boolean => groupOf(file).name === "unit";

/** Unit tests are listed only if they take a second or more. Any other file that is not listed is new. */
export function costOf(file: string): Cost {
  if (recorded[file]) return recorded[file];
  if (groupOf(file).name === "lab") return { seconds: 120, cpu: 60, hosts: 3 };
  return isUnitTest(file) ? { seconds: 0.3, cpu: 0.2 } : { seconds: 20, cpu: 10 };
}

export const secondsOf = (file: string): number => costOf(file).seconds;

/** Replaces the figures of the files that ran and passed, and drops those of files that are not in `existing`. */
export function recordDurations(outcomes: readonly FileOutcome[], existing: readonly string[]): void {
  const costs = new Map(Object.entries(recorded));
  for (const { file, passed, failures, seconds, cpuSeconds, lab } of outcomes) {
    if (passed === 0 || failures.length > 0) continue;
    const cost = { seconds: Math.ceil(seconds), cpu: Math.ceil(cpuSeconds + lab.cpuSeconds) };
    if (isUnitTest(file) && seconds < 1) costs.delete(file);
    else costs.set(file, lab.hosts > 0 ? { ...cost, hosts: lab.hosts } : cost);
  }
  const lines = existing
    .filter((file) => costs.has(file))
    .map((file) => `  "${file}": ${JSON.stringify(costs.get(file), null, 1).replaceAll(/\s+/g, " ")}`);
  writeFileSync(path, `{\n${lines.join(",\n")}\n}\n`);
}
