/**
 * What UnitDriver means, as behaviour. Run against the fake host and against a real systemd. Units are long sleeps under
 * names of this suite; the bench says, past the driver, whether one really runs.
 */
import { type Test, test } from "tap";
import { Instant } from "../../src/base/ids.ts";
import type { DriverEvent, UnitDriver } from "../../src/units/core/driver.ts";
import { UnitsError } from "../../src/units/core/errors.ts";

export interface DriverBench {
  /** A driver as a fresh process would open it; the former one has been closed, or its process is dead. */
  open(): Promise<UnitDriver>;
  now(): Instant;
  /** Whether a process of the unit runs, by other means than the driver. */
  running(unit: string): Promise<boolean>;
  /** An identity of the unit's current process, to notice restarts. */
  processOf(unit: string): Promise<string>;
  /** Lets time pass until the condition holds; rejects after some seconds. */
  eventually(what: string, holds: () => boolean | Promise<boolean>): Promise<void>;
}

const sleeper = "[Unit]\nDescription=a sleeper\n\n[Service]\nExecStart=/bin/sleep 1000\n";
/** Deaf to the first signal, so that stopping it takes two seconds. */
const slow =
  "[Unit]\nDescription=a slow sleeper\n\n[Service]\n" +
  "ExecStart=/bin/sh -c 'trap \"\" TERM; echo; sleep 1000'\nTimeoutStopSec=2\n";
const installed = `${sleeper}\n[Install]\nWantedBy=multi-user.target\n`;

/** Runs the suite; `open` is called once per test and may reuse one host. */
export function unitDriverSuite(name: string, openBench: (t: Test) => Promise<DriverBench>): void {
  const withDriver = (
    title: string,
    body: (t: Test, bench: DriverBench, driver: UnitDriver, events: DriverEvent[]) => Promise<void>,
  ): void => {
    test(`${name}: ${title}`, async (t) => {
      const bench = await openBench(t);
      const driver = await bench.open();
      const events: DriverEvent[] = [];
      driver.listen((event) => events.push(event));
      await body(t, bench, driver, events);
      await driver.close();
    });
  };
  const later = (bench: DriverBench, ms: number): Instant => Instant(bench.now() + ms);
  /**
   * Starts a unit behind a fence that fires after `ms`, and sees it run before that: on a busy machine, only in another attempt, which has more
   * time. Resolves with the instant.
   */
  const startFor = async (
    ms: number,
    unit: string,
    { bench, driver, events = [] }: { bench: DriverBench; driver: UnitDriver; events?: DriverEvent[] },
  ): Promise<Instant> => {
    let fires = later(bench, 0);
    let patienceMs = ms;
    await bench.eventually("it runs before the fence fires", async () => {
      await driver.stop(unit);
      events.length = 0;
      fires = later(bench, patienceMs);
      patienceMs *= 2;
      await driver.arm(fires);
      await driver.start(unit, 1).catch(() => {});
      await bench.eventually(
        "it runs, or it is too late",
        async () => bench.now() >= fires || bench.running(unit),
      );
      return bench.now() < fires;
    });
    return fires;
  };
  const lastState = (events: readonly DriverEvent[], unit: string): string | undefined => {
    const last = events.findLast((event) => event.type === "state" && event.unit === unit);
    return last?.type === "state" ? last.state.active : undefined;
  };

  withDriver("load, start, stop, unload", async (t, bench, driver, events) => {
    const unit = "conformance-life.service";
    await driver.load(unit, sleeper, true);
    t.notOk(await bench.running(unit), "a loaded unit does not run");
    await driver.arm(later(bench, 60_000));
    await driver.start(unit, 1);
    await bench.eventually("it is reported active", () => lastState(events, unit) === "active");
    t.ok(await bench.running(unit));
    await driver.stop(unit);
    t.notOk(await bench.running(unit), "stop resolves when it has ended");
    await bench.eventually("it is reported inactive", () => lastState(events, unit) === "inactive");
    await driver.start(unit, 1);
    await bench.eventually("it runs again", () => bench.running(unit));
    await driver.unload(unit);
    t.notOk(await bench.running(unit), "unload resolves when it has ended");
    t.strictSame(await driver.inventory(), [], "nothing is left");
  });

  withDriver("every step may be repeated", async (t, bench, driver) => {
    const unit = "conformance-twice@one.service";
    await driver.unload(unit);
    await driver.stop(unit);
    await driver.load(unit, installed, true);
    await driver.load(unit, installed, true);
    await driver.arm(later(bench, 60_000));
    await driver.start(unit, 1);
    await bench.eventually("it runs", () => bench.running(unit));
    const before = await bench.processOf(unit);
    await driver.start(unit, 1);
    t.equal(await bench.processOf(unit), before, "a second start changes nothing");
    await driver.unload(unit);
    await driver.unload(unit);
  });

  withDriver("the instances of a template can be unloaded together", async (t, bench, driver) => {
    const units = [1, 2].map((instance) => `conformance-together@${instance}.service`);
    // Whether both unloads stop the slice depends on timing.
    for (let round = 0; round < 10; round++) {
      for (const unit of units) {
        await driver.load(unit, sleeper, false);
        await driver.start(unit, 1);
      }
      for (const unit of units) await driver.stop(unit);
      let unloaded = 0;
      const unloads = units.map((unit) => driver.unload(unit).finally(() => unloaded++));
      await bench.eventually("each unload ends", () => unloaded === units.length);
      await Promise.all(unloads);
    }
    t.strictSame(await driver.inventory(), []);
  });

  withDriver("a unit that cannot start fails alone", async (t, bench, driver) => {
    const [good, missing] = ["conformance-good.service", "conformance-missing.service"];
    await driver.arm(later(bench, 60_000));
    await driver.load(good, sleeper, true);
    const outcomes = await Promise.allSettled([driver.start(missing, 1), driver.start(good, 1)]);
    t.equal(outcomes[1]!.status, "fulfilled");
    t.equal(outcomes[0]!.status, "rejected");
    if (outcomes[0]!.status === "rejected") {
      t.ok(outcomes[0]!.reason instanceof UnitsError);
      t.equal(outcomes[0]!.reason.code, "units.driver-failed");
    }
    await driver.unload(good);
  });

  withDriver("what runs is found by the next process, and not restarted", async (t, bench, driver) => {
    const unit = "conformance-adopted.service";
    await driver.load(unit, sleeper, true);
    await driver.arm(later(bench, 60_000));
    await driver.start(unit, 7);
    await bench.eventually("it runs", () => bench.running(unit));
    const before = await bench.processOf(unit);
    await driver.close();
    const next = await bench.open();
    const found = await next.inventory();
    t.match(found, [
      {
        name: unit,
        text: sleeper,
        fenced: true,
        launched: true,
        order: 7,
        state: { load: "loaded", active: "active" },
      },
    ]);
    t.equal(await bench.processOf(unit), before);
    await next.unload(unit);
    await next.close();
  });

  withDriver(
    "the fence stops units and lets none start until it is armed again",
    async (t, bench, driver, events) => {
      const unit = "conformance-fenced.service";
      await driver.load(unit, sleeper, true);
      await startFor(400, unit, { bench, driver, events });
      await bench.eventually("the fence fires", () => events.some((event) => event.type === "fenced"));
      await bench.eventually("it is stopped", async () => !(await bench.running(unit)));
      events.length = 0;
      await driver.start(unit, 1).catch(() => {});
      await bench.eventually("the refused start is reported", () =>
        events.some((event) => event.type === "fenced"),
      );
      t.notOk(await bench.running(unit), "no start behind a shut fence");
      await driver.arm(later(bench, -1000));
      await driver.start(unit, 1).catch(() => {});
      t.notOk(await bench.running(unit), "arming for an instant in the past opens nothing");
      await driver.arm(later(bench, 60_000));
      await driver.start(unit, 1);
      await bench.eventually("it runs again", () => bench.running(unit));
      await driver.unload(unit);
    },
  );

  withDriver(
    "a fence that is opened again while a unit still stops has fired all the same",
    async (t, bench, driver, events) => {
      const unit = "conformance-slow.service";
      await driver.load(unit, slow, true);
      await startFor(1_000, unit, { bench, driver, events });
      const before = await bench.processOf(unit);
      await bench.eventually("the fence fires", () => events.some((event) => event.type === "fenced"));
      t.ok(await bench.running(unit), "it is told before the slowest unit has ended");
      t.match(await driver.inventory(), [{ name: unit, launched: false }], "it does not count as launched");
      await driver.arm(later(bench, 60_000));
      await driver.start(unit, 1);
      await bench.eventually("it runs anew", async () => {
        return (await bench.running(unit)) && (await bench.processOf(unit)) !== before;
      });
      t.match(await driver.inventory(), [{ name: unit, launched: true }]);
      await driver.unload(unit);
    },
  );

  withDriver(
    "a fence that fires while nobody listens is found by the next process",
    async (t, bench, driver) => {
      const unit = "conformance-missed.service";
      await driver.load(unit, slow, true);
      const fires = await startFor(1_000, unit, { bench, driver });
      await driver.close();
      await bench.eventually("the fence fires", () => bench.now() > fires + 300);
      const next = await bench.open();
      await next.arm(later(bench, 60_000));
      t.match(await next.inventory(), [{ name: unit, launched: false }]);
      await next.unload(unit);
      await next.close();
    },
  );

  withDriver(
    "a unit outside the fence starts and runs whatever the fence does",
    async (t, bench, driver, events) => {
      const [free, fenced] = ["conformance-free.service", "conformance-beside.service"];
      await driver.load(free, sleeper, false);
      await driver.start(free, 1);
      await bench.eventually("it runs without a lease", () => bench.running(free));
      const before = await bench.processOf(free);
      await driver.load(fenced, sleeper, true);
      await startFor(600, fenced, { bench, driver, events });
      await bench.eventually("the fence fires", () => events.some((event) => event.type === "fenced"));
      await bench.eventually("it stops the other", async () => !(await bench.running(fenced)));
      t.equal(await bench.processOf(free), before);
      t.match(
        (await driver.inventory()).sort((a, b) => (a.name < b.name ? -1 : 1)),
        [
          { name: fenced, fenced: true, launched: false },
          { name: free, fenced: false, launched: true },
        ],
      );
      await driver.unload(free);
      await driver.unload(fenced);
    },
  );

  withDriver(
    "a unit that runs goes in and out of the fence, and goes on",
    async (t, bench, driver, events) => {
      const unit = "conformance-crossing.service";
      await driver.load(unit, sleeper, false);
      await driver.start(unit, 3);
      await bench.eventually("it runs", () => bench.running(unit));
      const before = await bench.processOf(unit);
      await driver.arm(later(bench, 60_000));
      await driver.load(unit, `${sleeper}\n[X-Fleet]\nLost=stop\n`, true);
      t.match(await driver.inventory(), [{ fenced: true, launched: true, order: 3 }], "in");
      await driver.load(unit, sleeper, false);
      t.match(await driver.inventory(), [{ text: sleeper, fenced: false, launched: true, order: 3 }], "out");
      await driver.load(unit, sleeper, true);
      t.equal(await bench.processOf(unit), before, "one process all the time");
      events.length = 0;
      await driver.arm(later(bench, 300));
      await bench.eventually("the fence stops it now", async () => !(await bench.running(unit)));
      await bench.eventually("and says so", () => events.some((event) => event.type === "fenced"));
      await driver.load(unit, sleeper, false);
      await driver.start(unit, 4);
      await bench.eventually("it runs outside", () => bench.running(unit));
      await driver.load(unit, sleeper, true);
      t.notOk(await bench.running(unit), "behind a fence that is not open it may not run");
      await driver.unload(unit);
    },
  );

  withDriver("names of the agent's own units are refused", async (t, _bench, driver) => {
    const unit = "argosy-lease.target";
    for (const step of [driver.load(unit, sleeper, true), driver.start(unit, 1), driver.stop(unit)])
      await t.rejects(step, { code: "units.driver-failed" });
    await driver.unload(unit);
    t.strictSame(await driver.inventory(), []);
  });

  withDriver(
    "arming again moves the fence, also past the process that armed it",
    async (t, bench, driver) => {
      const unit = "conformance-moved.service";
      await driver.load(unit, sleeper, true);
      let unitMs = 100;
      await bench.eventually("the first instant has passed, and the second has not", async () => {
        await driver.stop(unit);
        const [first, end, fires] = [5, 8, 15].map((units) => later(bench, units * unitMs)) as [
          Instant,
          Instant,
          Instant,
        ];
        unitMs *= 2;
        await driver.arm(first);
        await driver.arm(fires);
        if (bench.now() >= first) return false;
        await driver.start(unit, 1).catch(() => {});
        await bench.eventually("the first instant has passed", () => bench.now() > end);
        const runs = await bench.running(unit);
        // Later than that it is rightly stopped, and says nothing.
        if (bench.now() >= fires) return false;
        t.ok(runs, "the first instant does not count any more");
        return true;
      });
      await driver.close();
      await bench.eventually("it is stopped with nobody there", async () => !(await bench.running(unit)));
      const next = await bench.open();
      t.match(await next.inventory(), [{ name: unit, launched: false }], "it does not count as launched");
      await next.unload(unit);
      await next.close();
    },
  );
}
