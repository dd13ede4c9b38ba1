/** The raft core under seeded faults. That these checks would notice a broken one is proved in test/mutation. */
import { test } from "tap";
import { repetitions } from "../support/repetitions.ts";
import { run } from "./world.ts";

/** Runs of the real core: 20 ms each on a fast machine, and 150 ms on a slow one. */
const seedsToPass = repetitions(200);
test("safety at every step and liveness after the faults", async (t) => {
  const first = Number(process.env.ARGOSY_SEED ?? 1);
  let committed = 0;
  for (let seed = first; seed < first + seedsToPass; seed++) {
    const result = run({ seed });
    committed += result.committed;
    if (result.violation === null) continue;
    t.fail(`seed ${seed}: ${result.violation}`, {
      replay: `npm run sim -- --core --seed ${seed} --count 1 --story`,
    });
    return;
  }
  t.ok(
    committed > seedsToPass * 50,
    `${seedsToPass} seeds from ${first} hold; ${committed} entries committed`,
  );
});

test("members may change their election timeouts at any time", async (t) => {
  const first = Number(process.env.ARGOSY_SEED ?? 1);
  for (let seed = first; seed < first + repetitions(40); seed++)
    t.equal(run({ seed, variesTimeouts: true }).violation, null, `seed ${seed}`);
});

test("the same seed gives the same story", async (t) => {
  const stories = [1, 2].map(() => {
    const lines: string[] = [];
    run({ seed: 7, faultsMs: 5000, narrate: (line) => lines.push(line) });
    return lines.join("\n");
  });
  t.ok(stories[0]!.length > 1000);
  t.equal(stories[0], stories[1]);
});
