/** `npm test`. */
import process from "node:process";
import { parseArgs } from "node:util";
import { root } from "../../build/platform.ts";
import { bringUpToDate, executablePath } from "../../build/up-to-date.ts";
import { recordDurations } from "./durations.ts";
import { groupOf, groups, longFiles, testFiles } from "./groups.ts";
import { runStaticChecks } from "./static-checks.ts";
import { printOutcomes, runFiles } from "./suite.ts";
import { changedSince, limit, testsOf } from "./targets.ts";
import { runTask } from "./task.ts";
import { describeTimes } from "./times.ts";

const usage = `
npm test -- [GROUP | FOLDER | FILE ...] [--changed] [--base main] [--all] [--long] [--step TEXT] [--times] [--record]
    Without arguments, run the type checker, the linter and all but the most expensive tests. A source folder or file
    selects the tests that depend on it. A selection is limited to two minutes, but a named test file always runs.
    --changed    Run the type checker, the linter and the tests that depend on changed files
    --base REF   Commit or branch that --changed compares the working tree with
    --all        Run the whole selection, without the time limit
    --long       Also run the most expensive files, and four times as many seeds in the simulations and property tests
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
      changed: flag,
      base: { type: "string", default: "main" },
      all: flag,
      long: flag,
      step: { type: "string" },
      times: flag,
      record: flag,
    },
  });
  const isFullRun = targets.length === 0 && !values.changed;
  const { files, notice } = isFullRun ? fullRun(values.long === true) : select(targets, values);
  process.env.TEST_SHORT = values.long ? "0" : "1";
  if (values.step !== undefined) process.env.TEST_STEP = values.step;
  if (process.getuid?.() !== 0)
    console.log("Not running as root: tests that require root are skipped and listed at the end.");
  const [found] = await Promise.all([
    isFullRun || values.changed ? runStaticChecks() : [],
    files.some((file) => groupOf(file).needsExecutable) && build(),
  ]);
  const outcomes = await runFiles(files);
  if (values.times) console.log(`\n${describeTimes(outcomes)}`);
  if (values.record) recordDurations(outcomes, testFiles);
  if (notice) console.log(`\n${notice}`);
  process.exitCode = printOutcomes(outcomes, found);
});

function fullRun(isLong: boolean) {
  if (isLong) return { files: testFiles, notice: "" };
  return {
    files: testFiles.filter((file) => !longFiles.includes(file)),
    notice: `Left out to save time; npm test -- --long runs them:\n  ${longFiles.join("\n  ")}`,
  };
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
    console.error(`npm test: ${(error as Error).message}`);
    process.exit(2);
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
