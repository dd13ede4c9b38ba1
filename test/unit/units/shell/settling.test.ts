import { test } from "tap";
import { Settling } from "../../../../src/units/shell/settling.ts";
import { rest, VirtualClock } from "../../../support/virtual-clock.ts";

test("who waits for a unit is told when it has settled, when time is over, and at the end", async (t) => {
  const clock = new VirtualClock();
  const up = new Set(["a.service"]);
  const settling = new Settling({ clock, hasSettled: (unit) => up.has(unit) });
  const told: string[] = [];
  const wait = (unit: string, withinMs: number): void =>
    void settling.settled(unit, withinMs).then(() => told.push(`${unit} at ${clock.now()}`));
  wait("a.service", 500);
  wait("b.service", 500);
  wait("c.service", 100);
  wait("d.service", 500);
  await rest();
  await clock.pass(50);
  settling.look();
  up.add("b.service");
  settling.look();
  await rest();
  await clock.pass(100);
  settling.close();
  await rest();
  t.strictSame(told, ["a.service at 0", "b.service at 50", "c.service at 100", "d.service at 150"]);
  await clock.pass(1_000, 100);
  t.equal(told.length, 4, "each once");
});
