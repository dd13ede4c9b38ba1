/** What the supervisor is given when it opens, and what it leaves behind when it cannot. */
import { mkdir, readFile, rm, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "tap";
import type { Timer } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { until } from "../../../../support/until.ts";
import { TestHost } from "./test-host.ts";

test("units know the host by the id that the cluster knows, whatever /etc/machine-id says", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const said = join(host.directory, "said");
  const unit = "id.service";
  const text = `[Unit]\nConditionHost=${host.machineId}\n[Service]\nExecStart=/bin/sh -c 'echo %m > ${said}'\n`;
  await driver.load(unit, text, false);
  await driver.start(unit, 1);
  const id = await until(
    "it says the id",
    async () => (await readFile(said, "utf8").catch(() => "")) || null,
  );
  t.equal(id.trim(), host.machineId);
  await driver.unload(unit);
});

test("a unit with the longest name runs and logs", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const unit = ".service".padStart(253, "a");
  await driver.load(unit, "[Service]\nExecStart=/bin/echo hello\n", false);
  await driver.start(unit, 1);
  t.match(
    await until("it has logged", () =>
      readFile(join(host.directory, "log", unit), "utf8").then(
        (log) => log || null,
        () => null,
      ),
    ),
    "hello",
  );
  await driver.unload(unit);
});

test("an environment file may be UTF-16, but a value that is not UTF-8 fails the start", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  for (const [encoding, mark, sub] of [
    ["utf16le", "\ufeff", "exited"],
    ["latin1", "", "failed"],
  ] as const) {
    const [unit, file] = [`${encoding}.service`, join(host.directory, encoding)];
    await writeFile(file, `${mark}A=caf\u00e9\r\n`, encoding);
    const command = "/bin/sh -c 'test \"$$A\" = caf\u00e9'";
    await driver.load(
      unit,
      `[Service]\nType=oneshot\nRemainAfterExit=yes\nEnvironmentFile=${file}\nExecStart=${command}\n`,
      false,
    );
    await driver.start(unit, 1);
    await until("it has ended", () => /exited|failed/.test(driver.supervisor.stateOf(unit).sub));
    t.equal(driver.supervisor.stateOf(unit).sub, sub, encoding);
    await driver.unload(unit);
  }
});

test("an agent that cannot open it leaves the units to the next one", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  const unit = "again.service";
  await driver.load(unit, "[Service]\nRestart=always\nRestartSec=100\nExecStart=/bin/false\n", false);
  await driver.start(unit, 1);
  await until("it waits", () => driver.supervisor.stateOf(unit).sub === "auto-restart");
  await driver.close();
  const obstacle = join(host.directory, "run", "logs");
  await rm(obstacle);
  await mkdir(obstacle);
  const timers = new Set<Timer>();
  const at: typeof systemClock.at = (instant, fire) => {
    const timer = systemClock.at(instant, () => timers.delete(handle) && fire());
    const handle = { cancel: () => void (timers.delete(handle) && timer.cancel()) };
    timers.add(handle);
    return handle;
  };
  await t.rejects(host.probe({ ...systemClock, at }), /logs/);
  t.equal(timers.size, 0, "it does nothing any more");
  await rmdir(obstacle);
  const next = (await host.probe()).driver;
  t.teardown(() => next.close());
  t.equal(next.supervisor.stateOf(unit).sub, "auto-restart");
  await next.unload(unit);
});
