/** What the conformance suite does not see of the supervisor's fence: it survives the death of its own process, and leaves no gate open. */
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import tap, { test } from "tap";
import { Instant } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import type { ServiceRunner } from "../../../../../src/units/supervisor/host/service-runner.ts";
import { UnitDirectory } from "../../../../../src/units/supervisor/host/unit-directory.ts";
import { until } from "../../../../support/until.ts";
import { TestHost } from "./test-host.ts";

tap.setTimeout(600_000);

const unit = "guarded.service";
const sleeper = "[Service]\nExecStart=/bin/sleep 100\n";

/** Processes that guard gates of this host. */
async function guards(host: TestHost): Promise<number[]> {
  const found: number[] = [];
  for (const pid of await readdir("/proc")) {
    const [word, directory] = (await readFile(`/proc/${pid}/cmdline`, "latin1").catch(() => "")).split("\0");
    if (word === "argosy-fence" && directory?.startsWith(host.directory)) found.push(Number(pid));
  }
  return found;
}

test("somebody kills the process of the fence: there is another at once", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  await driver.arm(Instant(systemClock.now() + 60_000));
  const [first] = await guards(host);
  process.kill(first!, 9);
  await host.eventually("another one guards", async () => {
    const now = await guards(host);
    return now.length === 1 && now[0] !== first;
  });
});

test("however often it is armed at once, the last instant alone counts", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  await driver.load(unit, sleeper, true);
  // A machine that needs longer than the first instant allows has to try again.
  await until("it was armed for later in time", async () => {
    const first = Instant(systemClock.now() + 1_000);
    await driver.arm(first);
    await driver.start(unit, 1);
    // The start itself arms it again for the same instant.
    await Promise.all([2_000, 30_000, 60_000].map((ms) => driver.arm(Instant(systemClock.now() + ms))));
    return systemClock.now() < first;
  });
  await host.eventually("it runs", () => driver.supervisor.stateOf(unit).sub === "running");
  await host.eventually("one process guards", async () => (await guards(host)).length === 1);
  const end = systemClock.now() + 2_500;
  await host.eventually("the earlier instants have passed", () => systemClock.now() > end);
  t.equal(driver.supervisor.stateOf(unit).sub, "running");
  await driver.unload(unit);
});

test("a gate that nobody guards is shut", async (t) => {
  const host = await TestHost.open(t);
  const first = (await host.probe()).driver;
  await first.load(unit, sleeper, true);
  await first.close();
  // As an agent leaves it that dies while it arms.
  await writeFile(join(host.directory, "run", "gate-00000000000000000.000"), "");
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  let fenced = 0;
  driver.listen((event) => event.type === "fenced" && fenced++);
  await driver.start(unit, 1);
  t.equal(fenced, 1);
  t.equal(driver.supervisor.stateOf(unit).active, "inactive");
});

test("a service that is put behind the fence while it runs leaves nobody before it", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const escaped = join(host.directory, "escaped");
  // Of its own session and not the main process: nothing but the control group tells that it belongs here.
  const child = `/bin/sh -c "/usr/bin/setsid /bin/sleep 1234 & echo $! >${escaped}; exec /bin/sleep 100"`;
  const text = `[Service]\nExecStart=${child.replaceAll("$", "$$$$")}\nTasksMax=77\n`;
  await driver.load(unit, text, false);
  await driver.start(unit, 1);
  const groupOf = async (): Promise<string> => {
    const pid = (await readFile(escaped, "utf8").catch(() => "")).trim();
    return pid && (await readFile(`/proc/${pid}/cgroup`, "utf8").catch(() => ""));
  };
  await host.eventually("it runs", async () => (await groupOf()) !== "");
  const skip = (await groupOf()).includes("/free/") ? false : "no control groups can be made here";
  await t.test("its child follows, and ends with it", { skip }, async (t) => {
    await driver.arm(Instant(systemClock.now() + 60_000));
    await driver.load(unit, text, true);
    t.match(await groupOf(), `/fenced/${unit}`);
    await driver.arm(Instant(systemClock.now() - 1));
    await host.eventually("both have ended", async () => (await groupOf()) === "");
  });
  await driver.unload(unit);
});

test("a service that is put behind the fence while it starts is there, and runs", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  await driver.arm(Instant(systemClock.now() + 60_000));
  for (const pauseMs of [0, 2, 4, 5, 6]) {
    await driver.load(unit, sleeper, false);
    await driver.start(unit, 1);
    await sleep(pauseMs);
    await driver.load(unit, sleeper, true);
    const { runner, group } = driver.supervisor.unit(unit)!;
    const main = (): number => (runner as ServiceRunner).details.data.main?.pid ?? 0;
    await host.eventually("it has begun", () => main() !== 0);
    t.equal(driver.supervisor.stateOf(unit).active, "active", `after ${pauseMs} ms`);
    if (group.tracks) t.ok((await group.pids()).includes(main()), "in the group that the fence ends");
    await driver.unload(unit);
  }
});

test("what an agent did not get behind the fence before it ended, the next one does", async (t) => {
  const host = await TestHost.open(t);
  for (const isOpen of [true, false]) {
    const { driver: former } = await host.probe();
    await former.load(unit, sleeper, false);
    await former.start(unit, 1);
    await host.eventually("it runs", () => former.supervisor.stateOf(unit).active === "active");
    if (isOpen) await former.arm(Instant(systemClock.now() + 60_000));
    await former.close();
    const directory = new UnitDirectory(join(host.directory, "run", "units"), silent);
    directory.saveRecord(unit, { ...directory.record(unit)!, fenced: true });

    const { driver } = await host.probe();
    const { group } = driver.supervisor.unit(unit)!;
    if (!isOpen)
      await host.eventually("it ends", () => driver.supervisor.stateOf(unit).active === "inactive");
    else if (group.tracks) t.equal((await group.pids()).length, 1, "it is in the group that the fence ends");
    await driver.unload(unit);
    await driver.arm(Instant(systemClock.now() - 1));
    await driver.close();
  }
});

test("an agent that ends while a service starts and is to go behind the fence leaves both to the next", async (t) => {
  const host = await TestHost.open(t);
  const { driver: former } = await host.probe();
  await former.arm(Instant(systemClock.now() + 60_000));
  await former.load(unit, sleeper, false);
  await former.start(unit, 1);
  const moved = former.load(unit, sleeper, true).catch(() => {});
  await sleep(1);
  await former.close();
  await moved;
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  await driver.load(unit, sleeper, true);
  await host.eventually("it runs", () => driver.supervisor.stateOf(unit).active === "active");
  await sleep(20);
  t.equal(driver.supervisor.stateOf(unit).active, "active");
  const { group } = driver.supervisor.unit(unit)!;
  if (group.tracks) t.equal((await group.pids()).length, 1, "in the group that the fence ends");
  await driver.unload(unit);
});
