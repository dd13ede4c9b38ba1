/** The UnitDriver suite on the embedded supervisor, with real processes in a directory of the test's own. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import tap from "tap";
import { systemClock } from "../../../../../src/host/clock.ts";
import { readKept } from "../../../../../src/units/supervisor/host/kept-value.ts";
import type { ServiceLife } from "../../../../../src/units/supervisor/host/unit-directory.ts";
import { unitDriverSuite } from "../../../../conformance/unit-driver.ts";
import { TestHost } from "./test-host.ts";

tap.setTimeout(600_000);

unitDriverSuite("embedded", async (t) => {
  const host = await TestHost.open(t);
  const { directory } = host;
  return {
    open: async () => (await host.probe()).driver,
    now: () => systemClock.now(),
    running: async (unit) => (await mainOf(directory, unit)) !== null,
    processOf: async (unit) => String(await mainOf(directory, unit)),
    eventually: (what, holds) => host.eventually(what, holds),
  };
});

/** The main process of a unit as it is written down, if it lives. */
async function mainOf(directory: string, unit: string): Promise<string | null> {
  const life = readKept(join(directory, "run", "units", unit, "life")) as ServiceLife | null;
  const pid = life?.data.main?.pid;
  return pid && existsSync(`/proc/${pid}`) ? String(pid) : null;
}
