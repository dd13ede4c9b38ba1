import { setImmediate } from "node:timers/promises";
import { test } from "tap";
import { LoopDelay, sampleDelays } from "../../../../src/store/api/ops/loop-delay.ts";
import { HandClock } from "../../../support/hand-clock.ts";

/** What the process would measure: intervals of 20 ms and what came on top. */
class Delays {
  #ms: number[] = [];

  add(...lateMs: number[]): void {
    this.#ms.push(...lateMs.map((late) => 20 + late));
  }
  get count(): number {
    return this.#ms.length;
  }
  get max(): number {
    return Math.max(...this.#ms) * 1e6;
  }
  percentile(percent: number): number {
    const sorted = [...this.#ms].sort((left, right) => left - right);
    return sorted[Math.ceil((percent / 100) * sorted.length) - 1]! * 1e6;
  }
  reset(): void {
    this.#ms = [];
  }
}

test("quantiles of the last whole minute; the longest is never forgotten", async (t) => {
  const [clock, histogram] = [new HandClock(), new Delays()];
  const delay = new LoopDelay({ histogram, clock });
  t.teardown(() => delay.close());
  const ms = (): number[] => delay.quantiles().map((seconds) => Math.round(seconds * 1000));
  t.same([ms(), delay.longest()], [[0, 0, 0, 0, 0], 0], "nothing was measured yet");
  histogram.add(...Array(98).fill(1), 2, 70);
  t.same(ms(), [1, 1, 2, 70, 70], "the first minute, so far");
  await clock.advance(60_000);
  histogram.add(3);
  t.same(ms(), [1, 1, 2, 70, 70], "that minute is over and stands for the next one");
  await clock.advance(60_000);
  t.same(ms(), [3, 3, 3, 3, 3]);
  await clock.advance(60_000);
  t.same([ms(), Math.round(delay.longest() * 1000)], [[0, 0, 0, 0, 0], 70]);
  delay.close();
  t.equal(clock.pending, 0);
});

test("a busy event loop is sampled often", async (t) => {
  const clock = new HandClock();
  const delays = [];
  await setImmediate();
  t.teardown(sampleDelays(clock, (delayMs) => delays.push(delayMs)));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 460);
  await clock.advance(1100);
  t.equal(delays.length, 6, "once after a second, then every 20 ms");
});
