import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { Records } from "../../../../../src/apps/replicas/driver/host/records.ts";

test("closing finishes the writes that have begun, and rejects later ones", async (t) => {
  const directory = t.testdir();
  const records = new Records(directory, { isDurable: true });
  const saved = () => readFileSync(join(directory, "job.service"), "utf8");
  void records.write("job.service", 1);
  await records.close();
  t.equal(saved(), "1");
  await t.rejects(records.write("job.service", 2), /stopping/);
  t.equal(saved(), "1");
});
