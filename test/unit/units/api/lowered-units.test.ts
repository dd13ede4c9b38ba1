/** What fleetctl restart waits for (fleet.md 2.3). */
import { test } from "tap";
import { LoweredUnits, tickMs } from "../../../../src/units/api/lowered-units.ts";

/** A unit that was lowered at time 0. */
function lowered() {
  const units = new LoweredUnits(() => {});
  units.add("a", 0);
  let now = 0;
  const runUntil = (end: number): void => {
    for (; now + tickMs <= end; now += tickMs) units.tick(now + tickMs);
    now = end;
  };
  const begin = (at: number) => {
    runUntil(at);
    return units.beginRequest("a", at);
  };
  const looks = (...instants: number[]): boolean[] =>
    instants.map((at) => {
      const end = begin(at);
      end?.(true, at);
      return end !== null;
    });
  const stallUntil = (end: number): void => {
    now = end;
  };
  return { units, runUntil, stallUntil, begin, looks };
}

test("a lowered unit is shown as launched for 600 ms, and to the first request for 3 s", async (t) => {
  t.strictSame(lowered().looks(250, 500, 599, 600), [true, true, true, false]);
  t.strictSame(lowered().looks(2_998, 2_999), [true, false], "a busy client");
  t.strictSame(lowered().looks(3_000), [false], "a later request is not from fleetctl");
  const { units, looks } = lowered();
  units.delete("a");
  t.strictSame(looks(1), [false]);
});

test("the time starts again after a stall of the agent", async (t) => {
  const { runUntil, stallUntil, looks } = lowered();
  runUntil(100);
  stallUntil(60_000);
  t.strictSame(
    looks(60_000, 60_250, 63_000),
    [true, true, false],
    "fleetctl may have given up on the first request",
  );
  const expired = lowered();
  expired.runUntil(3_000);
  expired.stallUntil(60_000);
  t.strictSame(expired.looks(60_000), [false]);
});

test("the time starts again after a request that got no answer", async (t) => {
  const { begin, runUntil, looks } = lowered();
  const end = begin(250);
  runUntil(7_000);
  end?.(false, 7_000);
  t.strictSame(looks(7_250, 10_000), [true, false]);
});

test("units that are never requested again do not add up", async (t) => {
  const units = new LoweredUnits(() => {});
  for (let i = 0; i <= 10_000; i++) units.add(`${i}`, 0);
  t.equal(units.beginRequest("0", 1), null, "the oldest is forgotten");
  t.ok(units.beginRequest("1", 1));
  const idle = lowered();
  idle.runUntil(2_900);
  t.equal(idle.units.tick(3_000), false, "and ticks end");
});
