/** `npm run sim -- --releases`: runs a range of seeds, and prints the first failures. */
import { existsSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { simulateReleases } from "./releases.ts";

const printedMax = 3;
const { values } = parseArgs({
  options: { seed: { type: "string", default: "1" }, count: { type: "string", default: "1" } },
});
const [first, count] = [Number(values.seed), Number(values.count)];
if (![first, count].every((number) => Number.isSafeInteger(number) && number > 0))
  throw new Error("--seed and --count must be positive whole numbers");
using root = mkdtempDisposableSync(`${existsSync("/dev/shm") ? "/dev/shm" : tmpdir()}/argosy-releases-`);
const failed: number[] = [];
for (let seed = first; seed < first + count; seed++) {
  await new Promise(setImmediate);
  const failure = await simulateReleases(seed, root.path);
  if (failure !== null && failed.push(seed) <= printedMax) console.log(`${failure}\n`);
}
if (failed.length > 0) console.log(`Failed seeds: ${failed.slice(0, 100).join(" ")}`);
console.log(`${count - failed.length} of ${count} sequences passed`);
process.exitCode = failed.length > 0 ? 1 : 0;
