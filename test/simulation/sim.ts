/**
 * `npm run sim -- --seed N --hours H [--mutant NAME] [--jobs J]`: the cluster simulation (test/simulation/cluster) over consecutive seeds, in
 * as many processes as there are processors, until so many cluster-hours have passed. Ends with a summary;
 * a failure prints one line that replays it. Exit code 0: everything held.
 */
import { spawn } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { seedBlock } from "./seed-block.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    hours: { type: "string", default: "100" },
    /** A deliberately broken variant of the product (test/mutation). */
    mutant: { type: "string" },
    jobs: { type: "string", default: `${availableParallelism()}` },
  },
});

const run = fileURLToPath(new URL("./cluster/run.ts", import.meta.url));
const hooks = new URL("../mutation/hooks.ts", import.meta.url).href;

interface Sum {
  hours: number;
  runs: number;
  counts: Record<string, number>;
  faults: Record<string, number>;
}

const total: Sum = { hours: 0, runs: 0, counts: {}, faults: {} };
const hoursMax = Number(values.hours);
const first = Number(values.seed);
const started = performance.now();
let next = first;
/** What the runs that have begun and not ended will add, by their plans. */
let hoursPending = 0;
const failures: string[] = [];

await Promise.all(Array.from({ length: Number(values.jobs) }, work));
for (const failure of failures) process.stdout.write(failure);
const seconds = Math.round((performance.now() - started) / 1000);
const list = (counts: Record<string, number>): string =>
  Object.entries(counts)
    .filter(([, count]) => count > 0)
    .map(([name, count]) => `${name} ${Math.round(count)}`)
    .join(", ");
process.stdout.write(
  `${total.hours.toFixed(1)} cluster-hours in ${total.runs} runs (seeds ${first} to ${next - 1}), ${seconds} s: ` +
    `${failures.length === 0 ? "everything held" : `${failures.length} failed`}\nfaults: ${list(total.faults)}\nthat is: ${list(total.counts)}\n`,
);
process.exitCode = failures.length === 0 ? 0 : 1;

async function work(): Promise<void> {
  while (total.hours + hoursPending < hoursMax && failures.length === 0) {
    const seed = next;
    const { count, hours } = seedBlock(seed, hoursMax - (total.hours + hoursPending));
    next += count;
    hoursPending += hours;
    await once(seed, count);
    hoursPending -= hours;
    process.stderr.write(`${total.hours.toFixed(1)} of ${hoursMax} cluster-hours in ${total.runs} runs\n`);
  }
}

function once(seed: number, count: number): Promise<void> {
  const mutant = values.mutant === undefined ? [] : ["--import", hooks];
  const child = spawn(
    process.execPath,
    [...mutant, run, "--seed", `${seed}`, "--count", `${count}`, "--quiet", "--json"],
    {
      stdio: ["ignore", "pipe", "inherit"],
      env: { ...process.env, ...(values.mutant === undefined ? {} : { ARGOSY_MUTANT: values.mutant }) },
    },
  );
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (piece: string) => {
    text += piece;
  });
  return new Promise((resolve) => {
    child.once("close", (code) => {
      const line = text.trimEnd().split("\n").at(-1) ?? "";
      if (code === 0) add(JSON.parse(line) as Sum);
      else failures.push(text === "" ? `seed ${seed} and following: the process ended with ${code}\n` : text);
      resolve();
    });
  });
}

function add(sum: Sum): void {
  total.hours += sum.hours;
  total.runs += sum.runs;
  for (const [name, count] of Object.entries(sum.counts))
    total.counts[name] = (total.counts[name] ?? 0) + count;
  for (const [name, count] of Object.entries(sum.faults))
    total.faults[name] = (total.faults[name] ?? 0) + count;
}
