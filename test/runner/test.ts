/** `npm test`. */
import process from "node:process";
import { parseArgs } from "node:util";
import { root } from "../../build/platform.ts";
import { bringUpToDate, executablePath } from "../../build/up-to-date.ts";
import { idleSeconds } from "./cpu-time.ts";
import { costOf, recordDurations } from "./durations.ts";
import { groupOf, groups, testFiles } from "./groups.ts";
import { divide, parseShard } from "./schedule.ts";
import { runStaticChecks } from "./static-checks.ts";
import { printOutcomes, runFiles } from "./suite.ts";
import { changedSince, limit, testsOf } from "./targets.ts";
import { runTask } from "./task.ts";
import { tiers } from "./tiers.ts";
import { describeTimes } from "./times.ts";

const usage = `
npm test -- [GROUP | FOLDER | FILE ...] [--rest] [--changed] [--base main] [--all] [--long] [--shard I/N] [--step TEXT] [--times] [--record]
    Without arguments, run the type checker, the linter and the first tier of tests. A source folder or file
    selects the tests that depend on it. A selection is limited to two minutes, but a named test file always runs.
    --rest       Run the second tier
    --changed    Run the type checker, the linter and the tests that depend on changed files
    --base REF   Commit or branch that --changed compares the working tree with
    --all        Run the whole selection, without the time limit; without a selection, run the first two tiers
    --long       Use four times as many seeds, and skip no variation; without a selection, run all three tiers
    --shard I/N  Run only part I of N parts with about equal CPU time; part 1 has the type checker and the linter
    --step TEXT  In lab tests that have steps, run only the steps with TEXT in their name, and the steps that they need
    --times      List the CPU time of each group and of the slowest files
    --record     Update test/runner/durations.json with the durations of this run

Groups:
${groups.map(({ name, about }) => `    ${name.padEnd(13)}${about}`).join("\n")}
`;

/** Leaves time for the build, the static checks and an uneven end. */
const budgetSeconds = 50;

await runTask(usage, async () => {
  const flag = { type: "boolean" } as const;
  const { values, positionals: targets } = parseArgs({
    allowPositionals: true,
    options: {
      rest: flag,
      changed: flag,
      base: { type: "string", default: "main" },
      all: flag,
      long: flag,
      shard: { type: "string", default: "1/1" },
      step: { type: "string" },
      times: flag,
      record: flag,
    },
  });
  const isFullRun = targets.length === 0 && !values.changed;
  if (values.rest && !isFullRun) exitWithUsageError("--rest cannot be combined with a selection");
  const shard =
    parseShard(values.shard) ??
    exitWithUsageError("--shard must be I/N, such as 2/4, with 1 <= I <= N <= 99");
  const { files: selected, notice } = isFullRun ? fullRun(values) : select(targets, values);
  const files = divide(selected, shard.count, (file) => costOf(file).cpu)[shard.index - 1];
  const hasStaticChecks = (isFullRun && !values.rest) || values.changed;
  const idleBefore = idleSeconds();
  process.env.TEST_SHORT = values.long ? "0" : "1";
  if (values.step !== undefined) process.env.TEST_STEP = values.step;
  if (process.getuid?.() !== 0)
    console.log("Not running as root: tests that require root are skipped and listed at the end.");
  const [found] = await Promise.all([
    hasStaticChecks && shard.index === 1 ? runStaticChecks() : [],
    files.some((file) => groupOf(file).needsExecutable) && build(),
  ]);
  const outcomes = await runFiles(files);
  if (values.times) console.log(`\n${describeTimes(outcomes, idleSeconds() - idleBefore)}`);
  if (values.record) recordDurations(outcomes, testFiles);
  if (notice) console.log(`\n${notice}`);
  process.exitCode = printOutcomes(outcomes, found);
});

function fullRun(flags: { rest?: boolean; long?: boolean; all?: boolean }): {
  files: readonly string[];
  notice?: string;
} {
  if (flags.rest) return { files: tiers.rest };
  if (flags.long) return { files: testFiles };
  if (flags.all) return { files: [...tiers.first, ...tiers.rest] };
  const names = [...new Set(tiers.rest.map((file) => groupOf(file).name))].join(", ");
  const notice = `Left out: ${tiers.rest.length} files in ${names}; run them with npm test -- --rest`;
  return { files: tiers.first, notice };
}

function exitWithUsageError(message: string): never {
  console.error(`npm test: ${message}`);
  process.exit(2);
}

function select(targets: readonly string[], flags: { changed?: boolean; base: string; all?: boolean }) {
  try {
    const named = targets.filter((target) => target.endsWith(".test.ts"));
    const files = new Set(named.flatMap(testsOf).map(({ file }) => file));
    const candidates = [...targets.flatMap(testsOf), ...(flags.changed ? changedSince(flags.base) : [])];
    const limited = limit(
      candidates.filter(({ file }) => !files.has(file)),
      flags.all ? Number.POSITIVE_INFINITY : budgetSeconds,
      `npm test -- ${process.argv.slice(2).join(" ")} --all`,
    );
    return { files: [...files, ...limited.files], notice: limited.notice };
  } catch (error) {
    return exitWithUsageError((error as Error).message);
  }
}

async function build(): Promise<void> {
  try {
    await bringUpToDate();
    // For tests that start the program and do not mind how: see test/support/program.ts.
    process.env.TEST_EXECUTABLE = root + executablePath;
  } catch (error) {
    // The tests say what cannot be tested without the executable; a build that fails must not hide their result.
    console.error(`failed to build dist/agent: ${(error as Error).message}`);
  }
}
