import { closeSync } from "node:fs";
import { test } from "tap";
import { libc } from "../../../../../src/host/libc.ts";
import { Poller } from "../../../../../src/network/host/udp-tunnel/poller.ts";

const createTimer = libc.func("int timerfd_create(int, int)");
const setTimer = libc.func("int timerfd_settime(int, int, void *, void *)");
const CLOCK_MONOTONIC = 1;

test("an idle tunnel wakes once, and then sleeps until the next event", async (t) => {
  // The kernel must send the event, because the wait blocks this thread.
  const bell = createTimer(CLOCK_MONOTONIC, 0);
  t.teardown(() => closeSync(bell));
  const ringAfter = (seconds) => setTimer(bell, 0, BigInt64Array.of(0n, 0n, seconds, 0n), null);
  const poller = new Poller({ device: -1, socket: -1, bell });
  ringAfter(20n);
  t.equal(poller.wait(), false);
  ringAfter(2n);
  t.equal(poller.wait(), true);
});
