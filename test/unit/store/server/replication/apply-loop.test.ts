import { test } from "tap";
import type { Instant } from "../../../../../src/base/ids.ts";
import { ApplyLoop } from "../../../../../src/store/server/replication/apply-loop.ts";

/** Each batch answers one client, whose own work then takes a millisecond of a clock that nothing else moves. */
function world(total: number) {
  const state = { ms: 0, left: total, later: 0, failed: null as unknown };
  const loop = new ApplyLoop({
    batch() {
      if (state.left === 0) throw new Error("there was no more");
      state.left--;
      void Promise.resolve()
        .then(() => {})
        .then(() => state.ms++);
      return state.left > 0;
    },
    later: () => state.later++,
    now: () => state.ms,
    turn: { until: () => (state.ms + 3) as Instant, leftOver() {} },
    fail: (error) => {
      state.failed = error;
    },
  });
  return { state, loop };
}
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("what the answers take counts, and what does not fit is left for another turn", async (t) => {
  const { state, loop } = world(10);
  loop.run();
  loop.run();
  t.equal(state.left, 9, "one at a time");
  await turn();
  t.same([state.left, state.later], [6, 1], "it saw the time of three answers before the fourth batch");
  loop.run();
  await turn();
  t.same([state.left, state.later], [2, 2]);
  loop.run();
  await turn();
  t.same([state.left, state.later], [0, 2], "nothing is left, so no turn is asked for");
});

test("a failure of a later batch is told, not thrown at the loop", async (t) => {
  const { state, loop } = world(0);
  loop.run();
  await turn();
  t.match(state.failed, { message: "there was no more" });
});
