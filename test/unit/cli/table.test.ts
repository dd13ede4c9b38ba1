import { test } from "tap";
import { table } from "../../../src/cli/table.ts";

test("cells are escaped before the columns are measured", async (t) => {
  t.equal(table(["A", "B"], [["\x1b\n", ""]]), "A         B\n\\u001b\\n  -\n");
});

test("a table may have more rows than a call has arguments", async (t) => {
  t.equal(table(["A"], Array(200_000).fill(["x"])).length, 2 * 200_001);
});
