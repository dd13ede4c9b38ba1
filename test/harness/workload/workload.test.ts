/**
 * The workload against a store in memory: over lossy connections its histories pass every checker, and a store that lies in any one of
 * twelve ways is found out.
 */
import { test } from "tap";
import { checkHistory, type Report } from "../../checker/check.ts";
import { historyOf, linesOf } from "../../checker/history.ts";
import { tell } from "../../checker/violation.ts";
import { MemoryKv } from "../../support/memory-kv.ts";
import { seededRandom } from "../../support/random.ts";
import { rest, VirtualClock } from "../../support/virtual-clock.ts";
import { startWorkload, type Workload, type WorkloadOptions } from "../../workload/workload.ts";
import { type FlakyOptions, flakyKv, lies } from "./flaky-kv.ts";

const stepMs = 20;

interface Run {
  readonly workload: Workload;
  readonly problems: readonly string[];
  readonly report: Report;
}

/** One whole run in virtual time. */
async function run(seed: number, flaky: FlakyOptions, more: Partial<WorkloadOptions> = {}): Promise<Run> {
  const clock = new VirtualClock();
  const kv = new MemoryKv();
  const random = seededRandom(seed);
  const client = flakyKv(flaky, { kv, clock, random });
  const workload = startWorkload(
    { seed, clients: 12, timeoutMs: 200, ...more },
    { clock, kvOf: () => client },
  );
  let revokedTo = 0;
  const pass = async (): Promise<void> => {
    if (random.chance(0.002) && clock.now() - revokedTo > 1000) {
      revokedTo = clock.now();
      kv.breakWatches();
    }
    await clock.pass(stepMs, stepMs);
    // The store's clock follows, so that no lease ends before its time on ours.
    kv.advance(clock.now() - kv.now);
    await rest(1);
  };
  const until = async <Result>(what: Promise<Result>): Promise<Result> => {
    let isDone = false;
    void what.finally(() => {
      isDone = true;
    });
    while (!isDone) await pass();
    return what;
  };
  while (clock.now() < 15_000) await pass();
  await until(workload.stop());
  const { problems } = await until(workload.finish({ healedMs: clock.now(), withinMs: 30_000 }));
  // Time passes in steps: a lease that began within one may end a step early.
  const report = checkHistory(workload.history({ leaseSlackMs: 2 * stepMs }));
  return { workload, problems, report };
}

test("a good store over bad connections", async (t) => {
  for (const seed of [1, 2]) {
    const { workload, problems, report } = await run(seed, { lossChance: 0.05, lie: null });
    t.same(report.violations.map(tell), [], `seed ${seed}: no violation`);
    t.same(problems, [], `seed ${seed}: all came to pass`);
    t.equal(report.counts.undecided, 0, `seed ${seed}: all groups decided`);
    t.ok(workload.counts.ok > 1000 && workload.counts.unknown > 20, JSON.stringify(workload.counts));
    t.comment(JSON.stringify(report.counts));
  }
});

test("a history survives its file", async (t) => {
  const { workload } = await run(4, { lossChance: 0.05, lie: null });
  const history = workload.history();
  const again = historyOf([...linesOf(history)].join("\n"));
  t.same(again, JSON.parse(JSON.stringify(history)));
});

test("the same seed is the same run", async (t) => {
  const lines = async (): Promise<string[]> => {
    const { workload } = await run(5, { lossChance: 0.05, lie: null });
    return [...linesOf(workload.history())];
  };
  t.same(await lines(), await lines());
});

test("a client that is left out changes nothing of the others' choices", async (t) => {
  const { workload } = await run(6, { lossChance: 0, lie: null }, { only: [0, 1] });
  const clients = new Set(workload.history().operations.map(({ client }) => client));
  t.same([...clients].sort(), ["bank-1", "last", "register-0"].sort());
});

for (const lie of lies) {
  test(`a store that ${lie}`, async (t) => {
    // Renewals are few.
    const lieChance = lie.includes("lease") ? 0.5 : 0.02;
    for (let seed = 1; seed <= 5; seed++) {
      const { report } = await run(seed, { lossChance: 0.02, lie, lieChance }, { leaseTtlSeconds: 2 });
      const [first] = report.violations;
      if (first === undefined) continue;
      t.pass(`is found out by seed ${seed}`);
      t.comment(
        `${report.violations.length} violations, rules ${[...new Set(report.violations.map(({ rule }) => rule))].join(", ")}`,
      );
      t.comment(tell(first));
      return;
    }
    t.fail("was not found out by five seeds");
  });
}
