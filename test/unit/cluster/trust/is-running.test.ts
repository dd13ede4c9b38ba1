import { test } from "tap";
import { checkInMs, type HostView } from "../../../../src/cluster/trust/core/messages.ts";
import { isRunning } from "../../../../src/cluster/trust/shell/is-running.ts";
import { HandClock } from "../../../support/hand-clock.ts";

type ViewAt = (nowMs: number) => Pick<HostView, "state" | "lastContactMs">;

const cases: Array<[string, ViewAt, boolean]> = [
  ["the leader, whose last contact is always now", () => ({ state: "up", lastContactMs: 0 }), true],
  ["a host that checks in", (now) => ({ state: "up", lastContactMs: (now + 1) % checkInMs }), true],
  [
    "a host that has just gone down",
    (now) => ({ state: now < 2 * checkInMs ? "up" : "down", lastContactMs: now + 1 }),
    false,
  ],
];

for (const [name, viewAt, expected] of cases) {
  test(name, async (t) => {
    const clock = new HandClock();
    const listHosts = async () => [{ name: "h1", ...viewAt(clock.now()) } as HostView];
    let result: boolean | undefined;
    void isRunning("h1", listHosts, clock).then((running) => {
      result = running;
    });
    await clock.advance(0);
    await clock.advance(3 * checkInMs);
    t.equal(result, expected);
  });
}
