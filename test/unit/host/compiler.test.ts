import { test } from "tap";
import { CompilerPace } from "../../../src/host/compiler.ts";

function started(options) {
  const thresholds: number[] = [];
  const timers: (() => void)[] = [];
  const setFlag = (flag: string) => {
    if (flag.includes("turbofan")) thresholds.push(Number(flag.split("=")[1]));
  };
  const pace = new CompilerPace(options, {
    clock: { now: () => 0, at: (_, fire) => timers.push(fire) },
    setFlag,
  });
  pace.start();
  return { pace, thresholds, timers };
}

test("Turbofan starts early until work queues, and again after a second without", async (t) => {
  const { pace, thresholds, timers } = started({ workload: "store", hasSpareCpu: true });
  pace.backlog();
  pace.backlog();
  timers.shift()!();
  t.same(thresholds, [1000, 30_000]);
  timers.shift()!();
  t.same(thresholds, [1000, 30_000, 1000]);
  t.same(timers, [], "an idle store has no timer");
});

test("it is always late in an orchestrator, and without a spare CPU", async (t) => {
  for (const options of [
    { workload: "orchestrator", hasSpareCpu: true },
    { workload: "store", hasSpareCpu: false },
  ]) {
    const { pace, thresholds, timers } = started(options);
    pace.backlog();
    t.same([thresholds, timers], [[30_000], []]);
  }
});
