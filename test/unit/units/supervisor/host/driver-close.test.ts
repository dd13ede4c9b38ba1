/** Closing the embedded driver while it still works in the background. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { test } from "tap";
import { Instant } from "../../../../../src/base/ids.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { ProgramRunner } from "../../../../../src/units/supervisor/host/program-runner.ts";
import { TestHost } from "./test-host.ts";

test("close waits for a fence that is being armed, which would write into the removed directory", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  const { run } = ProgramRunner.prototype;
  const starting = Promise.withResolvers();
  let started = false;
  // A busy machine: the fence's process is slow to start.
  t.capture(ProgramRunner.prototype, "run", async function (...call) {
    starting.resolve();
    await delay(200);
    const pid = await run.apply(this, call);
    started = true;
    return pid;
  });
  const arming = driver.arm(Instant(systemClock.now() + 60_000));
  arming.catch(() => {});
  await starting.promise;
  await driver.close();
  t.ok(started);
  await t.resolves(arming);
  t.notOk(existsSync(join(host.directory, "run")));
});
