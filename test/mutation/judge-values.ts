/** The checker for mutants of the value files: runs test/unit/store/storage/level/value-crash-run.ts for `--count` seeds from `--seed`. */
import process from "node:process";
import { parseArgs } from "node:util";
import { valueCrashRun } from "../unit/store/storage/level/value-crash-run.ts";

const { values } = parseArgs({
  options: { seed: { type: "string", default: "1" }, count: { type: "string", default: "1" } },
});
const first = Number(values.seed);
for (let seed = first; seed < first + Number(values.count); seed++) {
  try {
    await valueCrashRun(seed);
  } catch (error) {
    console.log((error as Error).message);
    process.exit(1);
  }
}
console.log(`${values.count} seeds from ${first} hold`);
