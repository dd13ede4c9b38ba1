/** How long each test file takes in a full run. The figures only order and limit a run, so outdated ones cannot fail a test. */
import { readFileSync, writeFileSync } from "node:fs";
import { groupOf } from "./groups.ts";
import type { FileOutcome } from "./test-run.ts";

const path = new URL("./durations.json", import.meta.url);
const recorded: Record<string, number> = JSON.parse(readFileSync(path, "utf8"));

const isUnitTest = (file: string): boolean => groupOf(file).name === "unit";

/** Unit tests are listed only if they take a second or more. Any other file that is not listed is new. */
export function secondsOf(file: string): number {
  return recorded[file] ?? (isUnitTest(file) ? 0.3 : 20);
}

/** Replaces the figures of the files that ran and passed, and drops those of files that are not in `existing`. */
export function recordDurations(outcomes: readonly FileOutcome[], existing: readonly string[]): void {
  const passed = outcomes.filter(({ passed, failures }) => passed > 0 && failures.length === 0);
  const measured = new Map(passed.map(({ file, seconds }) => [file, seconds]));
  const entries = existing
    .toSorted()
    .map((file) => [file, measured.get(file) ?? secondsOf(file)] as const)
    .filter(([file, seconds]) => seconds >= 1 || !isUnitTest(file))
    .map(([file, seconds]) => [file, Math.max(1, Math.round(seconds))]);
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
}
