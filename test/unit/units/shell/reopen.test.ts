/** A driver that is opened again after it was lost does not stay open when nobody wants it any more. */
import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import type { UnitDriver } from "../../../../src/units/core/driver.ts";
import type { UnitsModule } from "../../../../src/units/shell/units.ts";
import { FakeUnitHost } from "../../../support/fake-unit-host.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";
import { startUnits } from "../../../support/start-units.ts";
import { rest, VirtualClock } from "../../../support/virtual-clock.ts";

async function bench(
  reopen: (driver: UnitDriver, units: () => UnitsModule) => Promise<UnitDriver>,
  hasDriver = true,
) {
  const clock = new VirtualClock();
  const host = new FakeUnitHost({ stepMs: () => 0 }, { clock });
  let open = 0;
  const connect = (): UnitDriver => {
    const driver = host.connect();
    open++;
    let closed = false;
    return {
      ...driver,
      close: async () => {
        if (!closed) open--;
        closed = true;
        await driver.close();
      },
    };
  };
  const box: { units: UnitsModule | null } = { units: null };
  box.units = await startUnits(
    {
      machineId: "m1",
      incarnation: "1",
      name: "m1",
      primaryIp: "",
      metadata: {},
      agentTtlMs: 30_000,
    },
    {
      kv: new MemoryKv(),
      driver: hasDriver ? connect() : null,
      reopenDriver: () => reopen(connect(), () => box.units!),
      leader: { leader: async () => null },
      clock,
      logger: silent,
      http: { request: () => Promise.reject(new Error("no peers here")) },
    },
  );
  return { clock, host, units: box.units, open: () => open };
}

test("the module was closed while the driver was opened", async (t) => {
  const { clock, host, open } = await bench(async (driver, units) => {
    await units().close();
    return driver;
  });
  host.loseConnection();
  await clock.pass(1_000);
  await rest(5);
  t.equal(open(), 0);
});

test("the driver cannot say what runs", async (t) => {
  let tries = 0;
  const { clock, host, units, open } = await bench(async (driver) => {
    if (++tries > 3) return driver;
    return { ...driver, inventory: () => Promise.reject(new Error("by plan")) };
  });
  host.loseConnection();
  await clock.pass(5_000);
  t.equal(tries, 4);
  t.equal(open(), 1, "only the one that could");
  await units.close();
  t.equal(open(), 0);
});

test("a service manager that was too busy at the start runs units once it answers", async (t) => {
  let tries = 0;
  const { clock, open } = await bench(async (driver) => {
    if (++tries > 2) return driver;
    await driver.close();
    throw new Error("no answer, by plan");
  }, false);
  t.equal(open(), 0);
  await clock.pass(3_000);
  t.equal(tries, 3);
  t.equal(open(), 1);
});
