/** `npm run sim -- --edits`: runs a range of seeds, and prints the first failure of each kind, minimized. */
import { existsSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { minimize, signatureOf, simulate } from "./simulate.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "1" },
    bail: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
  },
});
const count = Number(values.count);
const firsts = values.seed.split(",").map(Number);
if (![...firsts, count].every((number) => Number.isSafeInteger(number) && number > 0))
  throw new Error("--seed must be a list of positive whole numbers, and --count one");
const all = firsts.flatMap((first) => Array.from({ length: count }, (_, index) => first + index));
using root = mkdtempDisposableSync(`${existsSync("/dev/shm") ? "/dev/shm" : tmpdir()}/argosy-edits-`);
const failures = new Map<string, number[]>();
const outcomes = new Map<string, number>();

for (const seed of all) {
  // Weak references, such as those of AbortSignal.any, are released only between event-loop iterations.
  await new Promise(setImmediate);
  const run = await simulate(seed, root.path);
  for (const outcome of run.sequence.outcomes) outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
  if (values.verbose) console.log(`Seed ${seed}\n${run.sequence.transcript}\n`);
  if (seed % 10_000 === 0) console.error(`at seed ${seed}`);
  if (!run.violation) continue;
  if (values.bail) {
    console.error(`seed ${seed}: ${run.violation.message}`);
    root.remove();
    process.exit(1);
  }
  const signature = signatureOf(run.violation);
  if (!failures.has(signature)) {
    failures.set(signature, []);
    const { sequence, violation } = await minimize(run, root.path);
    console.log(`Seed ${seed}, minimized: ${violation!.message}\n${sequence.transcript}\n`);
    if (values.verbose) console.log(`Steps: ${JSON.stringify(sequence.steps)}\n`);
  }
  failures.get(signature)!.push(seed);
}

const { user, system } = process.cpuUsage();
const failed = [...failures.values()].flat().length;
if (count > 1)
  console.log(
    [...outcomes]
      .sort()
      .map(([outcome, times]) => `${outcome} (${times})`)
      .join(", "),
  );
for (const [signature, seeds] of failures)
  console.log(`${seeds.length} failed with ${signature}; seeds ${seeds.slice(0, 100).join(" ")}`);
console.log(
  `${all.length - failed} of ${all.length} sequences passed, in ${((user + system) / 1000 / all.length).toFixed(1)} ms of CPU time each`,
);
process.exitCode = failed > 0 ? 1 : 0;
