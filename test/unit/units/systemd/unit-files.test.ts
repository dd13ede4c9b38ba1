/** What a systemd host has of our units, in a directory of the test. */
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "tap";
import { UnitFiles } from "../../../../src/units/systemd/unit-files.ts";

test("an operator's drop-in outlives whatever we do with the unit, and ours leaves nothing behind", async (t) => {
  const root = t.testdir({});
  const systemdDirectory = join(root, "system");
  const files = new UnitFiles({
    unitsDirectory: join(root, "units"),
    launchedDirectory: join(root, "launched"),
    systemdDirectory,
  });
  await mkdir(systemdDirectory);
  await files.provide({});
  await files.write("a.service", "[Service]\n", true);
  t.ok(await files.isFenced("a.service"));
  await files.write("a.service", "[Service]\n", false);
  t.notOk(await files.isFenced("a.service"));
  t.strictSame(await readdir(systemdDirectory), ["a.service"]);

  // As `systemctl edit --runtime` makes it.
  const override = join(systemdDirectory, "a.service.d", "override.conf");
  await mkdir(join(systemdDirectory, "a.service.d"));
  await writeFile(override, "[Service]\nNice=5\n");
  for (const fenced of [false, true, false]) await files.write("a.service", "[Service]\n", fenced);
  t.match(await readFile(override, "utf8"), /Nice=5/);
  await files.remove("a.service");
  t.match(await readFile(override, "utf8"), /Nice=5/);
  t.strictSame(await readdir(join(systemdDirectory, "a.service.d")), ["override.conf"]);
  t.strictSame(await readdir(systemdDirectory), ["a.service.d"]);
});
