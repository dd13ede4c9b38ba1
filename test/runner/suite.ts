/** Runs test files side by side and prints what came of them. Shared by `npm test` and `npm run check`. */
import { availableParallelism } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { idleSeconds } from "./cpu-time.ts";
import { costOf, secondsOf } from "./durations.ts";
import { type Group, groupOf } from "./groups.ts";
import { divide, inOrder, type Job, nextJob } from "./schedule.ts";
import { type Failure, type FileOutcome, runTogether, type Skip } from "./test-run.ts";

/** Files that share a process. */
interface Task extends Job {
  readonly files: readonly string[];
  readonly seconds: number;
}

/** One more than there are CPUs, because even the busy tests wait at times. */
export const busyProcesses = availableParallelism() + 1;
/** Several short tasks spread better over the CPUs than one long task. */
const sharedSecondsMax = 40;
/** CPU time is spare if so many CPUs were idle for so long. */
const spare = { cpus: 0.3, seconds: 0.7 };

/** Prints a line at the end of each file. */
export async function runFiles(files: readonly string[]): Promise<FileOutcome[]> {
  const outcomes: FileOutcome[] = [];
  const queue = inOrder([...Map.groupBy(files, groupOf)].flatMap(([group, own]) => tasksOf(group, own)));
  const running = new Map<Task, Promise<unknown>>();
  const report = (outcome: FileOutcome): void => {
    outcomes.push(outcome);
    console.log(line(outcome));
    // The full report follows only at the end of the run.
    if (outcome.failures[0]) console.log(indent(failure(outcome.failures[0]).trim().slice(0, 2000)));
  };
  let hasSpareCpu = false;
  while (queue.length > 0) {
    const task = nextJob(queue, [...running.keys()], { cpus: availableParallelism(), hasSpareCpu });
    if (task) {
      queue.splice(queue.indexOf(task), 1);
      running.set(
        task,
        runTogether(task.files, report).then(() => running.delete(task)),
      );
      hasSpareCpu = false;
    } else {
      hasSpareCpu = await Promise.race([measureSpareCpu(), Promise.race(running.values()).then(() => false)]);
    }
  }
  await Promise.all(running.values());
  return outcomes;
}

async function measureSpareCpu(): Promise<boolean> {
  const before = idleSeconds();
  await pause(spare.seconds * 1000);
  return idleSeconds() - before >= spare.cpus * spare.seconds;
}

/** Deals the files out to processes of about equal duration. */
function tasksOf(group: Group, files: readonly string[]): Task[] {
  const total = (some: readonly string[]): number => some.reduce((sum, file) => sum + secondsOf(file), 0);
  const wanted = Math.ceil(Math.max(files.length / group.filesPerProcess, total(files) / sharedSecondsMax));
  return divide(files, Math.min(wanted, files.length), secondsOf).map((part) => ({
    files: part,
    seconds: total(part),
    hosts: Math.max(...part.map((file) => costOf(file).hosts ?? 0)),
  }));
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
