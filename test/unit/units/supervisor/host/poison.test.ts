/** Units that misbehave harm nobody but themselves, and deaths at bad moments are neither missed nor misunderstood. */
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import tap, { type Test, test } from "tap";
import type { EmbeddedDriver } from "../../../../../src/units/supervisor/host/driver.ts";
import type { ServiceRunner } from "../../../../../src/units/supervisor/host/service-runner.ts";
import { TestHost } from "./test-host.ts";

tap.setTimeout(600_000);

const service = (lines: string): string => `[Service]\n${lines}\n`;

async function started(
  t: Test,
  lines: string | ((host: TestHost) => string),
): Promise<{ host: TestHost; driver: EmbeddedDriver; unit: string }> {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const unit = "poison.service";
  await driver.load(unit, service(typeof lines === "string" ? lines : lines(host)), false);
  await driver.start(unit, 1);
  return { host, driver, unit };
}

const subOf = (driver: EmbeddedDriver, unit: string): string => driver.supervisor.stateOf(unit).sub;

function lifeOf(driver: EmbeddedDriver, unit: string): ServiceRunner["details"]["data"] {
  return (driver.supervisor.unit(unit)!.runner as ServiceRunner).details.data;
}

/** How many processes have this word among their arguments. */
async function countOf(word: string): Promise<number> {
  let count = 0;
  for (const pid of await readdir("/proc"))
    if ((await readFile(`/proc/${pid}/cmdline`, "latin1").catch(() => "")).includes(word)) count++;
  return count;
}

test("one that forks without end meets its limit, and is ended whole", async (t) => {
  const word = `30.${process.pid}`;
  // A shell that cannot fork gives up; one that could go on would stop at 100.
  const script = `i=0; while [ $i -lt 100 ]; do sleep ${word} & i=$((i+1)); done; wait`;
  const { host, driver, unit } = await started(t, `TasksMax=40\nExecStart=/bin/sh -c '${script}'`);
  // In the group that holds those of all units.
  const trees = driver.supervisor.unit(unit)!.group.entrances.map((path) => join(path, "../../.."));
  if (!trees.some((group) => existsSync(join(group, "pids.max"))))
    t.comment("this host gives no limits to control groups of ours");
  else await host.eventually("it fails", () => subOf(driver, unit) === "failed");
  await driver.unload(unit);
  t.equal(await countOf(word), 0);
});

test("what it leaves behind is found without control groups, too", async (t) => {
  const word = `orphan-${process.pid}`;
  const orphan = `setsid sh -c "trap : TERM; while :; do sleep 1; done; : ${word}" &`;
  const { host, driver, unit } = await started(
    t,
    `TimeoutStopSec=1\nExecStart=/bin/sh -c '${orphan} exec sleep 100'`,
  );
  await host.eventually(
    "both run",
    async () => (await countOf(word)) === 1 && subOf(driver, unit) === "running",
  );
  await driver.unload(unit);
  t.equal(await countOf(word), 0);
});

test("one whose file cannot be used is told of once it is loaded", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const told: string[] = [];
  driver.listen((event) => event.type === "state" && told.push(event.state.load));
  await driver.load("poison.service", service("ExecStrat=/bin/true"), false);
  t.same(told, ["bad-setting"], "or it would be taken for one that vanished, and loaded without end");
  await t.rejects(driver.start("poison.service", 1), /no ExecStart= or ExecStop=/);
  await driver.unload("poison.service");
});

test("output without an end stays within bounds", async (t) => {
  const { host, driver, unit } = await started(t, "ExecStart=/bin/sh -c 'yes endless'");
  const log = join(host.directory, "log", unit);
  await host.eventually("the log is rotated", () =>
    stat(`${log}.1`).then(
      () => true,
      () => false,
    ),
  );
  t.ok((await stat(`${log}.1`)).size < 40e6);
  await driver.unload(unit);
});

test("it dies while no agent lives: the next one knows how, and does what is to be done", async (t) => {
  const { host, driver, unit } = await started(
    t,
    "Restart=on-abort\nRestartSec=50ms\nExecStart=/bin/sleep 100",
  );
  await host.eventually("it runs", () => subOf(driver, unit) === "running");
  const before = lifeOf(driver, unit).main!.pid!;
  await driver.close();
  process.kill(before, 9);
  const next = (await host.probe()).driver;
  t.teardown(() => next.close());
  // Only a signal starts it again.
  await host.eventually(
    "it runs again",
    () => subOf(next, unit) === "running" && lifeOf(next, unit).main?.pid !== before,
  );
  t.equal(lifeOf(next, unit).restarts, 1);
  await next.unload(unit);
});

test("the agent ends while it starts a unit: it runs, and once", async (t) => {
  const word = `100.${process.pid}`;
  for (const ms of [0, 1, 5, 20]) {
    const { host, driver, unit } = await started(t, `ExecStart=/bin/sleep ${word}`);
    if (ms > 0) await new Promise((resolve) => setTimeout(resolve, ms));
    await driver.close();
    const next = (await host.probe()).driver;
    t.teardown(() => next.close());
    await host.eventually("it runs", () => subOf(next, unit) === "running");
    await host.eventually("its program is executed", async () => (await countOf(word)) > 0);
    t.equal(await countOf(word), 1, `after ${ms} ms`);
    await next.unload(unit);
  }
});

test("the next agent ends what a unit has begun, without control groups, too", async (t) => {
  const word = `child-${process.pid}`;
  const host = await TestHost.open(t, { groups: false });
  const { driver } = await host.probe();
  const unit = "poison.service";
  await driver.load(unit, service(`ExecStart=/bin/sh -c 'sh -c "sleep 100; : ${word}"; :'`), false);
  await driver.start(unit, 1);
  await host.eventually("both run", async () => (await countOf(word)) === 2);
  await driver.close();
  const next = (await host.probe()).driver;
  t.teardown(() => next.close());
  // Nobody but the first process would be asked to go, and the stop would last for three minutes.
  await next.unload(unit);
  t.equal(await countOf(word), 0);
});

test("a stop that a start overtakes does not wait for ever", async (t) => {
  const { host, driver, unit } = await started(
    t,
    // After SIGTERM, it exits only when the gate is open.
    ({ directory }) =>
      `WorkingDirectory=${directory}\nExecStart=/bin/sh -c 'trap "asked=1" TERM; : >ready; until test -n "$$asked" -a -e gate; do sleep 0.1; done'`,
  );
  await host.eventually("it handles SIGTERM", () => existsSync(join(host.directory, "ready")));
  await host.eventually("it runs", () => subOf(driver, unit) === "running");
  const before = lifeOf(driver, unit).main?.pid;
  const stop = t.rejects(driver.stop(unit), /canceled by a new start request/);
  await host.eventually("it stops", () => subOf(driver, unit) === "stop-sigterm");
  await driver.start(unit, 2);
  await stop;
  await host.openGate();
  await host.eventually(
    "it runs anew",
    () => subOf(driver, unit) === "running" && lifeOf(driver, unit).main?.pid !== before,
  );
  await driver.unload(unit);
});

test("somebody kills the keeper", async (t) => {
  const { host, driver, unit } = await started(
    t,
    "Restart=on-failure\nRestartSec=50ms\nExecStart=/bin/sleep 100",
  );
  await host.eventually("it runs", () => subOf(driver, unit) === "running");
  const before = lifeOf(driver, unit).main!.pid!;
  const stats = await readFile(`/proc/${before}/stat`, "latin1");
  process.kill(Number(stats.split(" ")[3]), 9);
  await host.eventually("it runs anew", () => {
    const { main } = lifeOf(driver, unit);
    return subOf(driver, unit) === "running" && main !== null && main.pid !== before;
  });
  await driver.unload(unit);
  // Process 1 may take its time to reap it.
  const left = await readFile(`/proc/${before}/stat`, "latin1").catch(() => ") Z");
  t.match(left, /\) Z/, "the one that nobody could wait for has ended");
});

test("a disk that takes nothing more keeps no unit from its turn", async (t) => {
  const { host, driver, unit } = await started(
    t,
    ({ gate }) => `ExecStartPre=${gate}\nExecStart=/bin/sleep 100`,
  );
  const next = "next.service";
  await driver.load(next, `[Unit]\nAfter=${unit}\n${service("ExecStart=/bin/sleep 100")}`, false);
  await driver.start(next, 2);
  t.equal(subOf(driver, next), "dead", "it waits");
  for (const slot of ["unit.0", "unit.1"]) {
    const path = join(host.directory, "run", "units", next, slot);
    await rm(path, { force: true });
    await mkdir(path);
  }
  await host.openGate();
  await host.eventually("its turn has come", () => subOf(driver, next) === "running");
  await driver.unload(next);
  await driver.unload(unit);
});

test("a file that nobody understands", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const unit = "nonsense.service";
  for (const text of [
    "[Service]\nRestart=always\n",
    "[Service\n",
    "\0\0",
    service("ExecStart=relative/path"),
  ]) {
    await driver.load(unit, text, false);
    await t.rejects(driver.start(unit, 1), { code: "units.driver-failed" });
  }
  await driver.unload(unit);
});
