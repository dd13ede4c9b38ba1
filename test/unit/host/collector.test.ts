/** How far the heap may grow, from the times of full collections. */
import { test } from "tap";
import { HeapGrowth } from "../../../src/host/collector.ts";

const stream = [0, 150, 300, 450, 600];
const cases = [
  ["the collections of a start", [0, 60, 150, 3000], 0.1, 50],
  ["a load of small values", [0, 500, 1000, 1500, 2000, 2500], 0.1, 50],
  ["a stream of large values", stream, 0.1, 150],
  ["the same with the longer intervals that result", [...stream, 1100, 1600], 0.1, 150],
  ["after the stream", [...stream, 2000], 0.1, 50],
  ["a stream under a tight memory limit", stream, 0.3, 50],
];

test("heap growth", async (t) => {
  for (const [name, times, limitShare, percent] of cases) {
    const growth = new HeapGrowth();
    for (const nowMs of times) growth.collected(nowMs, limitShare);
    t.equal(growth.percent, percent, name);
  }
});
