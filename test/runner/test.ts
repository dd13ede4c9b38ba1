/**
 * `npm test [-- GROUP | FILE ...]`: everything that this machine can run, as many files at a time as keep its processors busy. `--times`
 * tells at the end where the time went. A whole run begins with the type checker and the linter.
 */
import process from "node:process";
import { root } from "../../build/platform.ts";
import { bringUpToDate, executablePath } from "../../build/up-to-date.ts";
import { select } from "./groups.ts";
import { runStaticChecks } from "./static-checks.ts";
import { printOutcomes, runGroups } from "./suite.ts";
import { describeTimes } from "./times.ts";

const words = process.argv.slice(2);
const names = words.filter((word) => word !== "--times");
const selection = await select(names).catch((error: Error) => {
  console.error(`npm test: ${error.message}`);
  process.exit(2);
});
if (process.getuid?.() !== 0)
  console.log("Not running as root: tests that require root are skipped and listed at the end.");
const found = names.length === 0 ? await runStaticChecks() : [];
if (selection.some(({ group, files }) => group.needsExecutable && files.length > 0)) {
  try {
    await bringUpToDate();
    // For tests that start the program and do not mind how: see test/support/program.ts.
    process.env.TEST_EXECUTABLE = root + executablePath;
  } catch (error) {
    // The tests say what cannot be tested without the executable; a build that fails must not hide their result.
    console.error(`failed to build dist/agent: ${(error as Error).message}`);
  }
}
const outcomes = await runGroups(selection);
if (words.includes("--times")) {
  const groups = selection.map(({ group }) => group);
  console.log(`\n${describeTimes(groups, outcomes)}`);
}
process.exitCode = printOutcomes(outcomes, found);
