import { test } from "tap";
import { Index } from "../../../../src/base/ids.ts";
import { FilePace } from "../../../../src/server/snapshot/file-pace.ts";
import { LogHolds } from "../../../../src/server/snapshot/log-holds.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const mib = 1 << 20;

test("a file is due when the log has grown by the size of the former one, within bounds", async (t) => {
  for (const [log, file, due] of [
    [63, 0, false],
    [64, 0, true],
    [64, 100, false],
    [100, 100, true],
    [1023, 5000, false],
    [1024, 5000, true],
  ] as const) {
    const pace = new FilePace({ bytesMin: 64 * mib, bytes: 0 });
    pace.grew(log * mib);
    t.equal(pace.isDue(file * mib), due, `${log} MiB of log, a file of ${file}`);
    pace.made();
    t.notOk(pace.isDue(file * mib));
  }
});

test("files cost at most twice the log, however the store grows", async (t) => {
  for (const growth of [0, 0.1, 0.5, 1]) {
    const pace = new FilePace({ bytesMin: 64 * mib, bytes: 0 });
    let [log, file, store, written] = [0, 0, 100 * mib, 0];
    for (let cut = 0; cut < 2000; cut++) {
      pace.grew(8 * mib);
      log += 8 * mib;
      store += 8 * mib * growth;
      if (!pace.isDue(file)) continue;
      pace.made();
      file = Math.min(store, 1024 * mib);
      written += file;
    }
    t.ok(written <= 2.1 * log, `growth ${growth}: ${(written / log).toFixed(2)} of the log`);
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
