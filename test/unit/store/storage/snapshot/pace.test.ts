import { test } from "tap";
import { Instant } from "../../../../../src/base/ids.ts";
import type { Clock } from "../../../../../src/base/ports.ts";
import { halfTime } from "../../../../../src/store/storage/snapshot/pace.ts";

test("work on a file pauses for as long as it took, but only while the member is busy", async (t) => {
  let now = 0;
  const pauses: number[] = [];
  const clock: Clock = {
    now: () => Instant(now),
    wallMs: () => now,
    at(at, fire) {
      pauses.push(at - now);
      now = at;
      queueMicrotask(fire);
      return { cancel() {} };
    },
  };
  async function* items(): AsyncGenerator<number> {
    yield* [1, 5, 300, 5, 300];
  }
  let seen = 0;
  for await (const ms of halfTime(items(), () => seen <= 3, clock)) {
    seen += 1;
    now += ms;
  }
  t.equal(seen, 5, "all come");
  t.strictSame(
    pauses,
    [6, 200],
    "short work gathers, a long pause has an end, and nobody is waited for in vain",
  );
});
