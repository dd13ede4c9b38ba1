/**
 * The checker for mutants that a unit test detects: `judge-unit.ts FILE TITLE` runs the tests of FILE whose title starts with TITLE, and
 * reports the first failed assertion as seed 1. An exception does not count, because any typo in a mutant would cause one.
 */
import process from "node:process";
import type { Test } from "tap";

const [file, title = ""] = process.argv.slice(2);
process.env.TAP_GREP = `^${RegExp.escape(title)}`;
const { default: root } = await import("tap");

// prove.ts has the time limit. tap's own would delete the directories of running tests.
root.setTimeout(0);
root.on("subtestAdd", (test: Test) => {
  test.parser.on("result", ({ ok, name, diag }) => {
    if (ok || diag?.tapCaught) return;
    console.error(`\nseed 1: ${test.name}: ${name} (line ${diag?.at?.lineNumber})`);
  });
});
await import(`../../${file}`);
