/** Runs the tests of some groups side by side and prints what came of them. Shared by `npm test` and `npm run check`. */
import { availableParallelism } from "node:os";
import { type Group, wide } from "./groups.ts";
import { type Failure, type FileOutcome, runTogether, type Skip } from "./test-run.ts";

export type Selection = ReadonlyArray<{ readonly group: Group; readonly files: readonly string[] }>;

/** Files that share a process. */
interface Task {
  readonly files: readonly string[];
  /** Processors that it keeps busy. */
  readonly load: number;
}

const processors = availableParallelism();
/** Many files wait most of their time, for elections, leases and downloads. */
const room = processors + 1;

/** Starts what stands first and still has room, until all have run. A line is printed at the end of each file. */
export async function runGroups(selection: Selection): Promise<FileOutcome[]> {
  const outcomes: FileOutcome[] = [];
  // A task that needs several CPUs would otherwise wait until the end, and then run alone.
  const waiting = selection.flatMap(tasksOf).sort((a, b) => b.load - a.load);
  const running = new Map<Task, Promise<void>>();
  while (waiting.length > 0 || running.size > 0) {
    const busy = [...running.keys()].reduce((sum, { load }) => sum + load, 0);
    const next = waiting.findIndex(({ load }) => busy + load <= room);
    if (next < 0) {
      await Promise.race(running.values());
      continue;
    }
    const [task] = waiting.splice(next, 1) as [Task];
    const run = runTogether(task.files, (outcome) => {
      outcomes.push(outcome);
      console.log(line(outcome));
    });
    running.set(
      task,
      run.finally(() => running.delete(task)),
    );
  }
  return outcomes;
}

function tasksOf({ group, files }: Selection[number]): Task[] {
  const processes = Math.ceil(files.length / group.filesPerProcess);
  return Array.from({ length: processes }, (_, first) => {
    // Every so manieth, not neighbours: what is slow is often in one folder.
    const own = files.filter((_, at) => at % processes === first);
    return { files: own, load: own.some((file) => wide.has(file)) ? processors : 1 };
  });
}

function line({ file, passed, failures, skipped, seconds }: FileOutcome): string {
  const counts = [`${passed} passed`];
  if (failures.length > 0) counts.push(`${failures.length} FAILED`);
  if (skipped.length > 0) counts.push(`${skipped.length} skipped`);
  const verdict = failures.length === 0 ? "ok  " : "FAIL";
  return `${seconds.toFixed(1).padStart(6)} s  ${verdict}  ${file}  (${counts.join(", ")})`;
}

/**
 * Prints skips with their reasons, failures in full, and as the last line `N passed, N failed`. `found` is what tools other than the tests
 * found wrong, a text each. Returns the exit code.
 */
export function printOutcomes(outcomes: readonly FileOutcome[], found: readonly string[] = []): number {
  const skipped = outcomes.flatMap((outcome) => outcome.skipped);
  if (skipped.length > 0) console.log(`\nSkipped ${skipped.length}:\n${skips(skipped)}`);
  for (const { file, failures, stderr } of outcomes) {
    if (failures.length === 0) continue;
    console.log(failures.map(failure).join("\n"));
    if (stderr.trim() !== "") console.log(`\n${file} wrote to standard error:\n${indent(stderr.trimEnd())}`);
  }
  for (const text of found) console.log(`\n${text}`);
  const passed = outcomes.reduce((sum, outcome) => sum + outcome.passed, 0);
  const failed = outcomes.reduce((sum, { failures }) => sum + failures.length, found.length);
  const none = passed + failed === 0;
  console.log(none ? "\nNo test ran; that counts as a failure." : "");
  console.log(`${passed} passed, ${failed} failed`);
  return failed > 0 || none ? 1 : 0;
}

function skips(list: readonly Skip[]): string {
  const byReason = Map.groupBy(list, ({ reason }) => reason);
  return [...byReason]
    .map(([reason, group]) => {
      const files = new Set(group.map(({ where }) => where.split(" > ")[0]));
      return `  ${reason} (${group.length} in ${[...files].join(", ")})`;
    })
    .join("\n");
}

function failure({ name, details }: Failure): string {
  const lines = Object.entries(details).map(([key, value]) => {
    const text = typeof value === "string" ? value.trimEnd() : JSON.stringify(value);
    return text.includes("\n") ? `  ${key}:\n${indent(text, 4)}` : `  ${key}: ${text}`;
  });
  return [`\n${name}`, ...lines].join("\n");
}

function indent(text: string, spaces = 2): string {
  return text.replaceAll(/^/gm, " ".repeat(spaces));
}
