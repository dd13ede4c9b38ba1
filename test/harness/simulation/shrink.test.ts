/** A failing plan becomes the smallest one that fails in the same way. */
import { test } from "tap";
import { ddmin } from "../../simulation/ddmin.ts";
import {
  applyCut,
  type CuttablePlan,
  type Failure,
  kindOf,
  shrink,
  wholeCut,
} from "../../simulation/shrink.ts";

interface TestPlan extends CuttablePlan {
  readonly seed: number;
}

const plan: TestPlan = {
  seed: 7,
  members: 5,
  hosts: 7,
  clients: 6,
  units: 3,
  network: true,
  durationMs: 100_000,
  faults: Array.from({ length: 40 }, (_, number) => ({ atMs: number * 2000, host: number % 5 })),
};

/** Goes wrong 500 ms after the fault of 34 s, if that of 6 s came before, client 2 was there and there are three hosts. */
function run({ faults, only, clients, durationMs, members, hosts }: TestPlan): Failure | null {
  const times = faults.map(({ atMs }) => atMs);
  const present = only ?? Array.from({ length: clients }, (_, number) => number);
  const fails = times.includes(6000) && times.includes(34_000) && present.includes(2) && durationMs >= 34_500;
  if (hosts < 5 && times.includes(40_000)) return { violation: "another thing", atMs: 40_000 };
  if (!fails || members < 3) return null;
  return { violation: `m${members} lacks key${times.length} at 12@3`, atMs: 34_500 };
}

test("only what matters stays", async (t) => {
  const { cut, failure, runs } = shrink(plan, run(plan)!, run);
  t.same(cut, {
    faults: [3, 17],
    clients: [2],
    durationMs: 34_500,
    units: 0,
    network: false,
    members: 4,
    hosts: 4,
  });
  t.same(run(applyCut(plan, cut)), failure);
  t.ok(runs < 150, `${runs} runs`);
});

test("no more runs than allowed, and what was reached by then", async (t) => {
  let runs = 0;
  const counted = (smaller: TestPlan): Failure | null => {
    runs++;
    return run(smaller);
  };
  const { cut } = shrink(plan, run(plan)!, counted, 10);
  t.equal(runs, 10);
  t.ok(run(applyCut(plan, cut)));
});

test("nothing left out is the same plan", async (t) => {
  const { only, ...same } = applyCut(plan, wholeCut(plan));
  t.same(same, plan);
  t.same(only, [0, 1, 2, 3, 4, 5]);
});

test("ddmin: a failure that needs nothing, one, some, all", async (t) => {
  const items = Array.from({ length: 33 }, (_, number) => number);
  for (const needed of [[], [0], [32], [3, 4, 20], items]) {
    const rest = ddmin(items, (part) => needed.every((item) => part.includes(item)));
    t.same(rest, needed);
  }
});

test("two failures are of one kind if they differ in names and numbers only", async (t) => {
  t.equal(kindOf("m1#2 differs at index 227\nmore"), kindOf("m3 differs at index 9"));
  t.not(kindOf("m1 differs at index 2"), kindOf("m1 lacks index 2"));
});
