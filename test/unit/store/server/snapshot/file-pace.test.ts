import { test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { FilePace } from "../../../../../src/store/server/snapshot/file-pace.ts";
import { LogHolds } from "../../../../../src/store/server/snapshot/log-holds.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

const mib = 1 << 20;

test("a file is due when the log is four times the database, or earlier if needed", async (t) => {
  for (const [log, database, free, canRebuild, due] of [
    [63, 1, 1e6, true, false],
    [64, 1, 1e6, true, true],
    [399, 100, 1e6, true, false],
    [400, 100, 1e6, true, true],
    [64, 5000, 1e6, false, true],
    [99, 200, 800, true, false],
    [100, 200, 800, true, true],
    [3000, 1000, 2900, true, true],
    [1023, 8000, 1000, true, false],
    [1024, 8000, 1000, true, true],
  ] as const) {
    const pace = new FilePace({ bytesMin: 64 * mib, bytes: 0 });
    const facts = { databaseBytes: database * mib, freeBytes: free * mib, canRebuild };
    pace.grew(log * mib);
    t.equal(pace.isDue(facts), due, `${log} MiB of log, a database of ${database}, ${free} free`);
    pace.made();
    t.notOk(pace.isDue(facts));
  }
});

test("files cost at most a quarter of the log, and nothing if the store only grows", async (t) => {
  for (const growth of [0, 0.1, 0.2, 1]) {
    const pace = new FilePace({ bytesMin: 64 * mib, bytes: 0 });
    let [log, databaseBytes, written] = [0, 100 * mib, 0];
    for (let cut = 0; cut < 2000; cut++) {
      pace.grew(8 * mib);
      log += 8 * mib;
      databaseBytes += 8 * mib * growth;
      if (!pace.isDue({ databaseBytes, freeBytes: 2 ** 50, canRebuild: true })) continue;
      pace.made();
      written += databaseBytes;
    }
    t.ok(written <= log / 4, `growth ${growth}: ${(written / log).toFixed(2)} of the log`);
    t.equal(written === 0, growth === 1);
  }
});

test("the log is kept back to the newest file, unless files cannot be made", async (t) => {
  const pace = new FilePace({ bytesMin: 1, bytes: 0 });
  t.equal(pace.keepBehind(Index(50), null), 0, "without a file from its beginning");
  t.equal(pace.keepBehind(Index(50), Index(20)), 20);
  t.equal(pace.keepBehind(Index(50), Index(60)), 50);
  pace.failed();
  t.equal(pace.keepBehind(Index(50), Index(20)), 50);
  pace.made();
  t.equal(pace.keepBehind(Index(50), Index(20)), 20);
});

test("entries behind a snapshot are held while it is sent, and a minute longer", async (t) => {
  const clock = new VirtualClock();
  const holds = new LogHolds({ clock });
  t.equal(holds.keepFrom, null);
  const [one, two] = [holds.hold(Index(10)), holds.hold(Index(5))];
  t.equal(holds.keepFrom, 6);
  two.release();
  await clock.pass(59_000, 59_000);
  t.equal(holds.keepFrom, 6);
  await clock.pass(2_000, 2_000);
  t.equal(holds.keepFrom, 11);
  one.release();
  await clock.pass(61_000, 61_000);
  t.equal(holds.keepFrom, null);
});
