import { test } from "tap";
import { AgentError } from "../../../src/base/errors.ts";
import { silent } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { TaskLoop } from "../../../src/base/task-loop.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

function started(step, options = {}) {
  const [clock, abort, times, warnings] = [new VirtualClock(), new AbortController(), [], []];
  const start = clock.now();
  const logger = { ...silent, warn: (_fields, message) => warnings.push(message) };
  const loop = new TaskLoop(
    { action: "work", ...options, step: () => step(times.push(clock.now() - start), clock) },
    { clock, logger, signal: abort.signal },
  );
  return { loop, abort, times, warnings, pass: (ms) => clock.pass(ms, 10) };
}

test("steps follow their result and wake-ups, until the signal aborts", async (t) => {
  const { loop, abort, times, pass } = started(() => 100, { gapMs: 20 });
  await pass(130);
  loop.wake();
  await pass(50);
  loop.wake();
  abort.abort();
  await pass(300);
  t.same(times, [20, 120, 140]);
});

test("wake-ups during a step cause one further step", async (t) => {
  const { loop, times, pass } = started(
    (_count, clock) => sleep(clock, 50).then(() => Number.POSITIVE_INFINITY),
    { gapMs: 10 },
  );
  await pass(20);
  loop.wake();
  loop.wake();
  await pass(300);
  t.same(times, [10, 70]);
});

test("failures back off despite wake-ups, and are logged once", async (t) => {
  const step = (count) => (count < 4 ? Promise.reject(new AgentError("no", { code: "test" })) : 1000);
  const { loop, times, warnings, pass } = started(step, { gapMs: 10, retryMs: { first: 50, max: 100 } });
  await pass(20);
  loop.wake();
  await pass(400);
  t.same(times, [10, 60, 160, 260]);
  t.same(warnings, ["failed to work; retrying"]);
});
