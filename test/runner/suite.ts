/** Runs test files side by side and prints what came of them. Shared by `npm test` and `npm run check`. */
import { availableParallelism } from "node:os";
import { SpareCpu } from "./cpu-time.ts";
import { secondsOf } from "./durations.ts";
import { type Group, groupOf } from "./groups.ts";
import { type Failure, type FileOutcome, runTogether, type Skip } from "./test-run.ts";

/** Files that share a process. */
interface Task {
  readonly files: string[];
  readonly group: Group;
  seconds: number;
}

/** One more than there are CPUs, because even the busy tests wait at times. */
export const busyProcesses = availableParallelism() + 1;
/** Several short tasks spread better over the CPUs than one long task. */
const sharedSecondsMax = 20;

/**
 * Runs the longest tasks first, so that the short ones fill the gaps at the end. A line is printed at the end of each file. Beyond one
 * task per CPU, a task starts only while CPU time is spare: a cluster uses CPU time for as long as it exists, so overload adds work.
 */
export async function runFiles(files: readonly string[]): Promise<FileOutcome[]> {
  const outcomes: FileOutcome[] = [];
  const tasks = [...Map.groupBy(files, groupOf)]
    .flatMap(([group, own]) => tasksOf(group, own))
    .sort((a, b) => b.seconds - a.seconds);
  const waiting = tasks.filter(({ group }) => group.mostlyWaits);
  const busy = tasks.filter(({ group }) => !group.mostlyWaits);
  const spareCpu = new SpareCpu();
  const work = async (queues: readonly Task[][], { needsSpareCpu = false } = {}): Promise<void> => {
    const next = () => queues.find((queue) => queue.length > 0);
    while (next()) {
      if (needsSpareCpu) await spareCpu.claim(() => next() !== undefined);
      const task = next()?.shift();
      if (!task) return;
      await runTogether(task.files.sort(), (outcome) => {
        outcomes.push(outcome);
        console.log(line(outcome));
        // The full report follows only at the end of the run.
        if (outcome.failures[0]) console.log(indent(failure(outcome.failures[0]).trim().slice(0, 400)));
      });
    }
  };
  const processes = (count: number, run: () => Promise<void>) => Array.from({ length: count }, run);
  await Promise.all([
    // The waiting tests should end first: by themselves, they would leave the CPUs idle.
    ...processes(availableParallelism(), () => work([waiting, busy])),
    // At most two of them per CPU: clusters that are idle at one moment may all be busy at the next.
    ...processes(availableParallelism(), () => work([busy, waiting], { needsSpareCpu: true })),
    work([busy], { needsSpareCpu: true }),
  ]);
  return outcomes;
}

/** Deals the files out to processes of about equal duration. */
function tasksOf(group: Group, files: readonly string[]): Task[] {
  const seconds = files.reduce((sum, file) => sum + secondsOf(file), 0);
  const wanted = Math.ceil(Math.max(files.length / group.filesPerProcess, seconds / sharedSecondsMax));
  const tasks = Array.from(
    { length: Math.min(wanted, files.length) },
    (): Task => ({ files: [], group, seconds: 0 }),
  );
  for (const file of files.toSorted((a, b) => secondsOf(b) - secondsOf(a))) {
    const shortest = tasks.reduce((one, other) => (other.seconds < one.seconds ? other : one));
    shortest.files.push(file);
    shortest.seconds += secondsOf(file);
  }
  return tasks;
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
