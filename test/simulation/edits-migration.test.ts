/** Random edits, between which the store goes back to the records of the oldest releases, and is migrated again. */
import { setImmediate } from "node:timers/promises";
import tap, { test } from "tap";
import { seededRandom } from "../support/random.ts";
import { simulatedDriver } from "./edits/client.ts";
import { ageAndMigrate } from "./edits/old-store.ts";
import { Sequence } from "./edits/sequence.ts";
import { World } from "./edits/world.ts";

const firstSeed = Number(process.env.EDITS_SEED ?? 1);
const seeds = Number(process.env.EDITS_COUNT ?? 200);
const timeoutMs = 3_600_000;

tap.setTimeout(timeoutMs);

test("the migration finds each slot's data, and the model holds afterwards", {
  timeout: timeoutMs,
}, async (t) => {
  const root = t.testdir();
  const total = { ranked: 0, unrecorded: 0, units: 0 };
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    await setImmediate();
    const world = new World();
    const driver = await simulatedDriver(root, world);
    const random = seededRandom(seed + 1_000_000);
    const perform = async (command, interruption) => {
      const result = await driver.perform(command, interruption);
      const isCalm = !driver.faults.isActive() && world.writesUntilElection <= 0;
      const aged = isCalm && random.chance(0.5) && (await ageAndMigrate(world, random));
      for (const key of aged ? Object.keys(total) : []) total[key] += aged[key];
      return result;
    };
    const sequence = new Sequence({ ...driver, perform });
    const problem = await sequence.generate(seed).then(
      () => undefined,
      (error) => `${error.message}\n${sequence.transcript}`,
    );
    t.equal(problem, undefined, `EDITS_SEED=${seed} EDITS_COUNT=1`);
  }
  if (seeds < 100) return;
  for (const [kind, count] of Object.entries(total)) t.ok(count > 50, `${count} ${kind}`);
});
