/** The units in the status. */
import { test } from "tap";
import { unitsStatus } from "../../../src/cluster/status/units.ts";
import { unitState } from "../../../src/ui/model/states.ts";

async function statusOf(conditions, machineId, states) {
  const machines = Object.entries(conditions).map(([id, condition]) => ({ id, condition, metadata: {} }));
  const name = "hello.service";
  const { units } = await unitsStatus({
    units: async () => [{ name, desiredState: "launched", currentState: "launched", machineId, options: [] }],
    machines: async () => machines,
    states: async () => states.map((state) => ({ name, ...state })),
  });
  return units[0];
}

const running = { machineId: "h1", active: "active", sub: "running" };

test("a unit is running only while its host reports", async (t) => {
  t.equal(unitState(await statusOf({ h1: "live" }, "h1", [running])).label, "running");
  for (const condition of ["suspect", "gone"]) {
    const unit = await statusOf({ h1: condition }, "h1", [running]);
    t.same([unit.machine, unit.active, unit.sub], ["h1", "", ""], condition);
    t.equal(unitState(unit).label, "unknown");
  }
});

test("a silent host does not hide the state of a global unit on another", async (t) => {
  const failed = { machineId: "h2", active: "failed", sub: "failed" };
  const unit = await statusOf({ h1: "suspect", h2: "live" }, null, [failed, running]);
  t.equal(unit.active, "failed");
});
