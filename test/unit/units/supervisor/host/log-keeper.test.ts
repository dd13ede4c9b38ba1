/** How long the logs of units are kept. */
import { mkdtemp, readdir, rm, truncate, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { LogKeeper } from "../../../../../src/units/supervisor/host/log-keeper.ts";
import { testDirectory } from "../../../../support/test-directory.ts";
import { until } from "../../../../support/until.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

const dayMs = 86_400_000;

test("logs go two weeks after the last word, but not those of units that run", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "argosy-logs-"));
  const clock = new VirtualClock();
  clock.agenda.runUntil(20 * dayMs);
  const keeper = new LogKeeper(directory, { clock, speaking: () => ["quiet.service"] });
  t.teardown(async () => {
    keeper.close();
    await rm(directory, { recursive: true, force: true });
  });
  const lastWords = { "quiet.service": 1, "quiet.service.1": 1, "gone.service": 5, "going.service": 6.5 };
  for (const [name, day] of Object.entries(lastWords)) {
    await writeFile(join(directory, name), "");
    await utimes(join(directory, name), day * 86_400, day * 86_400);
  }
  await keeper.open();
  t.strictSame((await readdir(directory)).sort(), ["going.service", "quiet.service", "quiet.service.1"]);
  clock.agenda.runUntil(21 * dayMs);
  await until("the next day's turn is over", async () => (await readdir(directory)).length === 2);
  t.strictSame((await readdir(directory)).sort(), ["quiet.service", "quiet.service.1"]);
});

test("a log is rotated after each write that makes it too long", async (t) => {
  const directory = testDirectory(t, { "a.service": "" });
  const clock = new VirtualClock();
  const keeper = new LogKeeper(directory, { clock, speaking: () => ["a.service"] });
  t.teardown(() => keeper.close());
  await keeper.open();
  for (const round of [1, 2]) {
    await writeFile(join(directory, "a.service"), "");
    await truncate(join(directory, "a.service"), 9 << 20);
    await until(`rotation ${round}`, async () => {
      clock.agenda.runUntil(clock.now() + 1000);
      return (await readdir(directory)).join() === "a.service.1";
    });
  }
});
