/** The log on a disk that loses, tears and refuses: everything acknowledged is there, and nothing that was never written. */
import { test } from "tap";
import { crashRun } from "./crash-run.ts";

const seeds = Number(process.env.SEEDS ?? 60);
const first = Number(process.env.SEED ?? 1);
const rounds = 12;

test(`${seeds} seeds from ${first} (SEED=n SEEDS=1 replays one)`, async (t) => {
  const sums = { crashes: 0, acknowledged: 0, repairs: 0, refusals: 0 };
  for (let seed = first; seed < first + seeds; seed++) {
    const run = await crashRun(seed, rounds);
    for (const key of Object.keys(sums) as (keyof typeof sums)[]) sums[key] += run[key];
  }
  t.comment(
    `${sums.crashes} crashes, ${sums.acknowledged} writes acknowledged, ${sums.repairs} torn ends cut, ${sums.refusals} refusals of the disk`,
  );
  // A run in which nothing went wrong proves nothing.
  if (seeds >= 60) for (const [name, sum] of Object.entries(sums)) t.ok(sum > 20, `${name}: ${sum}`);
});
