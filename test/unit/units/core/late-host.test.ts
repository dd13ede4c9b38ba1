import { test } from "tap";
import { isLate } from "../../../../src/units/core/host-state.ts";
import { MachineTable } from "../../../../src/units/core/machine-table.ts";

test("a command waits for a host that is listed as up again, but has not reported yet", async (t) => {
  const table = new MachineTable({ ttlMs: 1000, since: 0, hasCheckedIn: (id) => id === "back" });
  t.same(
    ["back", "down"].map((id) => isLate(id, { table, now: 60_000 })),
    [true, false],
  );
});
