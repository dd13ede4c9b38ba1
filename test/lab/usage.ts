/**
 * Reports what a lab has used to the test runner, which cannot measure it: no test waits for the processes of a host. The report goes
 * through a file, because a lab may run in a child process of the test.
 */
import { appendFileSync, existsSync, readFileSync, rmSync } from "node:fs";
import process from "node:process";

export interface LabUsage {
  readonly hosts: number;
  readonly cpuSeconds: number;
}

export function reportUsage(usage: LabUsage): void {
  const path = process.env.TEST_LAB_USAGE;
  if (path) appendFileSync(path, `${JSON.stringify(usage)}\n`);
}

/** Removes the reports at `path`. Returns the size of the largest lab, and the CPU time of all. */
export function takeUsage(path: string): LabUsage {
  const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
  rmSync(path, { force: true });
  const labs = lines.map((line): LabUsage => JSON.parse(line));
  return {
    hosts: Math.max(0, ...labs.map(({ hosts }) => hosts)),
    cpuSeconds: labs.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0),
  };
}
