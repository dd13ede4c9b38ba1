import { test } from "tap";
import { systemClock } from "../../../src/host/clock.ts";

const lateness = (ms) =>
  new Promise<number>((resolve) => {
    const at = systemClock.now() + ms;
    systemClock.at(at, () => resolve(systemClock.now() - at));
  });

test("a timer never fires early, also while the event loop is busy", async (t) => {
  // A loop that never sleeps runs a timer as soon as its whole millisecond begins.
  let spin = setImmediate(function again() {
    spin = setImmediate(again);
  });
  t.teardown(() => clearImmediate(spin));
  const seen = [];
  for (let n = 0; n < 100; n++) seen.push(await lateness(1 + (n % 10) / 10));
  t.strictSame(
    seen.filter((ms) => ms < 0),
    [],
  );
});

test("a canceled timer does not fire", async (t) => {
  let fired = false;
  systemClock.at(systemClock.now() + 1, () => (fired = true)).cancel();
  await lateness(5);
  t.equal(fired, false);
});
