import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { RemoteLeaderLocator } from "../../../../src/units/shell/leader-locator.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const cases = [
  ["a small cluster", 1, false, 1500],
  ["a large cluster, if its host is down", 3, true, 1500],
  ["a large cluster, if it is only slow", 3, false, 13_500],
];

for (const [name, stretch, isDown, waitMs] of cases)
  test(`a worker leaves a silent server of ${name}`, async (t) => {
    const clock = new VirtualClock();
    const status = (_request, { signal }) =>
      new Promise((_, reject) => signal.addEventListener("abort", reject));
    let replaced = 0;
    const server = { isUnreachable: async () => isDown, replace: () => replaced++ };
    const locator = new RemoteLeaderLocator({ kv: { status }, clock, logger: silent, server });
    locator.stretch = stretch;
    void locator.leader();
    await clock.pass(waitMs - 100, 100);
    t.equal(replaced, 0);
    await clock.pass(200, 100);
    t.equal(replaced, 1);
  });
