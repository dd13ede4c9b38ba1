import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { KeptValue, readKept } from "../../../../../src/units/supervisor/host/kept-value.ts";

test("a kept value survives a write that was cut off anywhere", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "argosy-kept-"));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  const path = join(directory, "value");
  t.equal(readKept(path), null);
  const kept = new KeptValue(path);
  for (const value of [{ long: "x".repeat(100) }, "short", "ü"]) {
    kept.write(value);
    t.strictSame(readKept(path), value);
  }
  const before = await readFile(`${path}.0`);
  kept.write("the next");
  const written = await readFile(`${path}.0`);
  for (let length = 0; length < 30; length++) {
    await writeFile(`${path}.0`, Buffer.concat([written.subarray(0, length), before.subarray(length)]));
    t.ok(["ü", "the next"].includes(readKept(path) as string), `${length} bytes`);
  }
  new KeptValue(path).write("of the next process");
  t.equal(readKept(path), "of the next process");
});
