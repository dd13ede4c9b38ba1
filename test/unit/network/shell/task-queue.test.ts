import { test } from "tap";
import { AgentError } from "../../../../src/base/errors.ts";
import { Instant } from "../../../../src/base/ids.ts";
import { TaskQueue } from "../../../../src/network/shell/task-queue.ts";

/** Each step takes 1 ms, so a slice has two. `drain` fires the queue's timers. */
function world(onStep: (entry: string) => void = () => {}) {
  const log: string[] = [];
  const timers = new Set<() => void>();
  let ms = 0;
  const task = (name: string) =>
    function* () {
      try {
        for (const step of [1, 2, 3]) {
          ms++;
          log.push(`${name}${step}`);
          onStep(`${name}${step}`);
          yield;
        }
      } finally {
        log.push(`${name}.`);
      }
    };
  const clock = {
    now: () => Instant(ms),
    wallMs: () => ms,
    at(_: Instant, fire: () => void) {
      const timer = () => fire();
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
  };
  const failed = (error: Error) => void log.push(error.message);
  const queue = new TaskQueue({ kinds: { a: task("a"), b: task("b") } }, { clock, failed });
  const drain = (): string => {
    for (const timer of timers) timer();
    return log.join(" ");
  };
  return { queue, log, drain };
}

test("tasks do not interleave, and requests for a queued task are merged", async (t) => {
  const { queue, log, drain } = world();
  for (const kind of ["a", "b", "a", "b"] as const) queue.request(kind);
  t.same(log, ["a1", "a2"], "the first slice runs within the call");
  t.equal(drain(), "a1 a2 a3 a. b1 b2 b3 b. a1 a2 a3 a.");
});

test("an AgentError ends only its task", async (t) => {
  const { queue, drain } = world((entry) => {
    if (entry === "a3") throw new AgentError("failed", { code: "test" });
  });
  queue.request("a");
  queue.request("b");
  t.equal(drain(), "a1 a2 a3 a. failed b1 b2 b3 b.");
});

test("close abandons the running task, also from inside it", async (t) => {
  const outside = world();
  outside.queue.request("a");
  outside.queue.close();
  outside.queue.request("b");
  t.equal(outside.drain(), "a1 a2 a.");
  const inside = world((entry) => entry === "a1" && inside.queue.close());
  inside.queue.request("a");
  t.equal(inside.drain(), "a1 a.");
});
