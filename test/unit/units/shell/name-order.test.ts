/** The order of unit names: right, and made in turns. */
import { test } from "tap";
import { systemClock } from "../../../../src/host/clock.ts";
import { NameOrder } from "../../../../src/units/shell/name-order.ts";

test("many names in order, while the agent goes on", async (t) => {
  const count = 30_500;
  const names = Array.from({ length: count }, (_, i) => `unit-${(i * 7919) % count}.service`);
  const order = new NameOrder({ clock: systemClock });
  let turns = 0;
  const timer = setInterval(() => turns++, 1);
  const sorted = await order.sorted(() => names);
  clearInterval(timer);
  t.same(sorted, [...names].sort());
  t.ok(turns > 0, "others had their turn");
  t.equal(await order.sorted(() => []), sorted, "known until units come or go");
  order.changed();
  t.same(await order.sorted(() => ["b", "a"]), ["a", "b"]);
  order.changed();
  t.same(await order.sorted(() => []), []);
});
