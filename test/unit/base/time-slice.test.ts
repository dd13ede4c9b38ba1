import { setImmediate as nextIteration } from "node:timers/promises";
import { test } from "tap";
import { Instant } from "../../../src/base/ids.ts";
import { runSlice, runSliced } from "../../../src/base/time-slice.ts";

/** Work of `count` steps, each of which advances the clock by 1 ms. */
function work(count: number) {
  let ms = 0;
  function* steps() {
    while (ms < count) {
      ms++;
      yield;
    }
    return "result";
  }
  return { steps: steps(), clock: { now: () => Instant(ms) } };
}

test("a slice ends at its deadline, and makes progress even if that has passed", async (t) => {
  const { steps, clock } = work(5);
  t.same([runSlice(steps, 3, clock), clock.now()], [null, 3]);
  t.same([runSlice(steps, 0, clock), clock.now()], [null, 4]);
  t.same(runSlice(steps, 100, clock), { done: true, value: "result" });
});

test("a slice ends at a yielded value", async (t) => {
  t.same(runSlice([null, undefined, 0, 1].values(), 1, { now: () => 0 }), { done: false, value: 0 });
});

test("runSliced runs one slice in each event-loop iteration", async (t) => {
  const { steps, clock } = work(7);
  const result = runSliced(steps, 3, clock);
  t.equal(clock.now(), 3);
  await nextIteration();
  t.equal(clock.now(), 6);
  t.equal(await result, "result");
});
