import { test } from "tap";
import { seedBlock } from "../../simulation/seed-block.ts";

test("no more seeds are begun than the hours need", async (t) => {
  const one = seedBlock(1, 0.001);
  t.equal(one.count, 1);
  t.equal(seedBlock(1, one.hours + 0.001).count, 2);
  t.equal(seedBlock(1, 100).count, 5);
});
