/** Units that need each other, targets and timers, with real processes under the embedded supervisor. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Test, test } from "tap";
import type { EmbeddedDriver } from "../../../../../src/units/supervisor/host/driver.ts";
import { until } from "../../../../support/until.ts";
import { TestHost } from "./test-host.ts";

const sleeper = "[Service]\nExecStart=/bin/sleep 1000\n";

class Host {
  readonly place: TestHost;
  driver!: EmbeddedDriver;
  /** `unit active`, one for each change. */
  readonly heard: string[] = [];

  private constructor(host: TestHost) {
    this.place = host;
  }

  static async open(t: Test): Promise<Host> {
    const host = new Host(await TestHost.open(t));
    await host.reopen();
    t.teardown(() => host.driver.close());
    return host;
  }

  /** As another agent would. */
  async reopen(): Promise<void> {
    await this.driver?.close();
    this.driver = (await this.place.probe()).driver;
    this.driver.listen((event) => {
      if (event.type === "state") this.heard.push(`${event.unit} ${event.state.active}`);
    });
  }

  async load(units: Record<string, string>): Promise<void> {
    for (const [name, text] of Object.entries(units)) await this.driver.load(name, text, false);
  }

  async until(unit: string, active: string): Promise<void> {
    await this.place.eventually(`${unit} is ${active}`, () => this.state(unit) === active);
  }

  state(unit: string): string {
    return this.driver.supervisor.stateOf(unit).active;
  }
}

test("what a unit requires starts before it, and a stop takes it along", async (t) => {
  const host = await Host.open(t);
  await host.load({
    "web.service": `[Unit]\nRequires=base.service docker.service\nAfter=base.service docker.service\n${sleeper}`,
    "base.service": `[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=${host.place.gate}\n`,
    "lonely.service": `[Unit]\nRequires=nobody.service\n${sleeper}`,
  });
  await host.driver.start("web.service", 1);
  t.equal(host.state("web.service"), "inactive", "waits");
  await host.place.openGate();
  await host.until("web.service", "active");
  t.equal(host.state("base.service"), "active");
  await host.driver.stop("base.service");
  t.equal(host.state("web.service"), "inactive");
  await t.rejects(host.driver.start("lonely.service", 1), { message: /nobody.service does not exist/ });
  const found = await host.driver.inventory();
  t.notOk(found.find(({ name }) => name === "lonely.service")?.launched, "a refused start is none");
});

test("a start that waits is not forgotten by the next agent", async (t) => {
  const host = await Host.open(t);
  await host.load({
    "late.service": `[Unit]\nWants=slow.service\nAfter=slow.service\n${sleeper}`,
    "slow.service": `[Service]\nType=oneshot\nExecStart=${host.place.gate}\n`,
  });
  await host.driver.start("late.service", 1);
  await host.until("slow.service", "activating");
  await host.reopen();
  t.equal(host.state("late.service"), "inactive");
  await host.place.openGate();
  await host.until("late.service", "active");
  t.notOk(host.driver.supervisor.unit("late.service")?.record.waits);
});

test("a failure starts another unit; conditions keep one from starting", async (t) => {
  const host = await Host.open(t);
  await host.load({
    "bad.service": "[Unit]\nOnFailure=alarm.service\n[Service]\nExecStart=/bin/false\n",
    "alarm.service": sleeper,
    "never.service": `[Unit]\nConditionPathExists=/nonexistent\n${sleeper}`,
  });
  await host.driver.start("never.service", 1);
  await host.driver.start("bad.service", 1);
  await host.until("alarm.service", "active");
  t.equal(host.state("bad.service"), "failed");
  t.equal(host.state("never.service"), "inactive");
  t.same(
    host.heard.filter((word) => word.startsWith("never")),
    ["never.service inactive"],
    "it was loaded, and never began",
  );
});

test("a target brings what it wants, and is still there for the next agent", async (t) => {
  const host = await Host.open(t);
  await host.load({
    "all.target": "[Unit]\nWants=one.service\n",
    "one.service": `[Unit]\nPartOf=all.target\n${sleeper}`,
  });
  await host.driver.start("all.target", 1);
  await host.until("one.service", "active");
  await host.reopen();
  t.equal(host.state("all.target"), "active");
  t.equal(host.state("one.service"), "active");
  await host.driver.stop("all.target");
  await host.until("one.service", "inactive");
});

test("a timer starts its unit again and again, under the next agent too", async (t) => {
  const host = await Host.open(t);
  await host.load({
    "tick.timer": "[Timer]\nOnActiveSec=0\nOnUnitActiveSec=200ms\n",
    "tick.service": "[Service]\nType=oneshot\nExecStart=/bin/true\n[Unit]\nStartLimitIntervalSec=0\n",
  });
  const runs = (): number => host.heard.filter((word) => word === "tick.service activating").length;
  const reach = (count: number): Promise<boolean> =>
    until(`it has run ${count} times`, () => runs() >= count);
  await host.driver.start("tick.timer", 1);
  await reach(3);
  await host.reopen();
  await reach(6);
  t.equal(host.state("tick.timer"), "active");
  await host.driver.stop("tick.timer");
  await host.until("tick.service", "inactive");
  const before = runs();
  await sleep(500);
  t.equal(runs(), before);
});
