import { test } from "tap";
import type { Instant } from "../../../src/base/ids.ts";
import { SharedTurn } from "../../../src/base/turn-budget.ts";

test("all work of a turn has one end, and whoever comes late has the least", (t) => {
  const loop = { ms: 100, turn: 1 };
  const budget = new SharedTurn({ now: () => loop.ms as Instant, turn: () => loop.turn });
  t.equal(budget.until(1, 0), 101, "no more than it asks for");
  const end = budget.until(1000, 0);
  loop.ms = end - 0.5;
  t.equal(budget.until(1000, 0), end);
  t.equal(budget.until(1000, 3), end + 2.5);
  loop.ms = end + 5;
  t.equal(budget.until(1000, 0), end + 5, "used up");
  const who = {};
  t.equal(budget.until(1000, 3, who), end + 8);
  t.equal(budget.until(1000, 3, who), end + 5, "the least is there once in a turn");
  t.equal(budget.until(1000, 3, {}), end + 8, "for each");
  loop.turn = 2;
  t.equal(budget.until(1000, 0) - loop.ms, end - 100, "the next turn is a whole one");
  t.end();
});

test("time slices are longer only while requests queue", async (t) => {
  let turn = 0;
  const budget = new SharedTurn({ now: () => 0 as Instant, turn: () => turn });
  for (const [waitedMs, budgetMs] of [
    [1, 4],
    [12, 6],
    [500, 8],
  ]) {
    budget.queued(waitedMs);
    turn++;
    t.equal(budget.until(1000, 0), budgetMs);
    t.equal(budget.until(1, 0), budgetMs / 4);
    turn++;
    t.equal(budget.until(1000, 0), 4);
  }
});
