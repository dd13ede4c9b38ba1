/** Runs a range of seeds of sequence.ts, or with --gated of failover-sequence.ts, and prints each failure with its steps. */
import { existsSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { runFailoverSequence } from "./failover-sequence.ts";
import { runSequence } from "./sequence.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "1" },
    gated: { type: "boolean", default: false },
    bail: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
  },
});
const [first, count] = [Number(values.seed), Number(values.count)];
if (![first, count].every((number) => Number.isSafeInteger(number) && number > 0))
  throw new Error("--seed and --count must be positive whole numbers");
using root = mkdtempDisposableSync(`${existsSync("/dev/shm") ? "/dev/shm" : tmpdir()}/argosy-standby-`);
let [passed, failovers] = [0, 0];

for (let seed = first; seed < first + count; seed++) {
  // Weak references, such as those of AbortSignal.any, are released only between event-loop iterations.
  await new Promise(setImmediate);
  try {
    const { log } = await (values.gated ? runFailoverSequence : runSequence)(seed, root.path);
    if (values.verbose) console.log(`Seed ${seed}\n${log.join("\n")}\n`);
    passed++;
    failovers += log.filter((line) => line.includes(": failover from")).length;
  } catch (error) {
    console.error(`seed ${seed}: ${error.message}\n`);
    process.exitCode = 1;
    if (values.bail) break;
  }
}
console.log(`${passed} of ${count} sequences passed, with ${failovers} failovers`);
