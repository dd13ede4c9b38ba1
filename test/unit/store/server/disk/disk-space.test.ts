/** When the disk counts as full, who waits, and what is done about the alarm: on a disk that the test sets. */
import { test } from "tap";
import { MemberId } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { DiskAlarm } from "../../../../../src/store/server/disk/disk-alarm.ts";
import { type DiskPort, DiskSpace } from "../../../../../src/store/server/disk/disk-space.ts";
import { AlarmAction } from "../../../../../src/store/state/wire/admin-messages.ts";
import { HandClock } from "../../../../support/hand-clock.ts";

const mebi = 1024 * 1024;

class FakeDisk implements DiskPort {
  freeBytes = 800 * mebi;
  reserve = 0;
  low = false;
  // An even gibibyte: 64 MiB to be kept free, a reserve file of 16 MiB.
  space = async () => ({ freeBytes: this.freeBytes, totalBytes: 1024 * mebi });
  hasReserve = async () => this.reserve > 0;
  async makeReserve(bytes: number): Promise<void> {
    this.reserve = bytes;
    this.freeBytes -= bytes;
  }
  async dropReserve(): Promise<void> {
    this.freeBytes += this.reserve;
    this.reserve = 0;
  }
  wasLow = async () => this.low;
  async setLow(low: boolean): Promise<void> {
    this.low = low;
  }
}

async function open(port: FakeDisk = new FakeDisk()) {
  const clock = new HandClock();
  const disk = await DiskSpace.open({ clock, port, logger: silent });
  return { clock, port, disk };
}

test("low below the reserve, ok again only well above it", async (t) => {
  const { clock, port, disk } = await open();
  for (const [free, low] of [
    [65, false],
    [63, true],
    [70, true],
    [95, true],
    [97, false],
  ] as const) {
    port.freeBytes = free * mebi;
    await clock.advance(1000);
    t.equal(disk.isLow, low, `${free} MiB`);
  }
  disk.close();
});

test("the reserve file is made when there is room, not at the start, and given back to who finds none", async (t) => {
  const { clock, port, disk } = await open();
  t.equal(port.reserve, 0);
  await clock.advance(4000);
  t.equal(port.reserve, 16 * mebi);
  port.freeBytes = 0;
  void disk.room(() => mebi);
  await clock.advance(1);
  t.equal(port.reserve, 16 * mebi, "level waits instead");
  await disk.full(mebi);
  t.equal(port.reserve, 0);
  t.equal(port.freeBytes, 16 * mebi);
  t.ok(disk.isLow, "at once, without another look");
  disk.close();
});

test("who finds no room waits until there is some; closing lets go", async (t) => {
  const { clock, port, disk } = await open();
  port.freeBytes = 0;
  const told: string[] = [];
  void disk.full(mebi).then(() => told.push("log"));
  void disk.room(() => mebi).then(() => told.push("level"));
  await clock.advance(1000);
  t.strictSame(told, []);
  port.freeBytes = 2 * mebi;
  await clock.advance(1000);
  t.strictSame(told, ["log"]);
  port.freeBytes = 10 * mebi;
  await clock.advance(1000);
  t.strictSame(told, ["log", "level"]);
  port.freeBytes = 0;
  const given = t.rejects(disk.full(mebi), { message: "the member is stopping", code: "ENOSPC" });
  const room = disk.room(() => mebi);
  await clock.advance(1000);
  disk.close();
  await Promise.all([given, room]);
  t.equal(clock.pending, 0);
});

test("the database waits for room for the rows that were queued during its wait too", async (t) => {
  const { clock, port, disk } = await open();
  port.freeBytes = 0;
  const batch = { bytes: 200_000, mayBeWritten: false };
  void disk.room(() => batch.bytes).then(() => (batch.mayBeWritten = true));
  await clock.advance(1000);
  batch.bytes = 4 * mebi;
  port.freeBytes = 7 * mebi;
  await clock.advance(1000);
  t.notOk(batch.mayBeWritten);
  port.freeBytes = 14 * mebi;
  await clock.advance(1000);
  t.ok(batch.mayBeWritten);
  disk.close();
});

test("a disk stays low while the database waits for more space than the reserve", async (t) => {
  const { clock, port, disk } = await open();
  port.freeBytes = 0;
  void disk.room(() => 50 * mebi);
  await clock.advance(1000);
  port.freeBytes = 105 * mebi;
  await clock.advance(1000);
  t.ok(disk.isLow);
  port.freeBytes = 106 * mebi;
  await clock.advance(1000);
  t.notOk(disk.isLow);
  disk.close();
});

test("segments are made smaller while little is free", async (t) => {
  const { clock, port, disk } = await open();
  for (const [free, bytes] of [
    [800, 64],
    [128, 16],
    [64, 1],
    [0, 1],
  ] as const) {
    port.freeBytes = free * mebi;
    await clock.advance(1000);
    t.equal(disk.segmentBytes(64 * mebi), bytes * mebi, `${free} MiB`);
  }
  t.equal(disk.segmentBytes(4096), 4096, "never larger than asked for");
  disk.close();
});

for (const [name, quota, wasLow, expected] of [
  ["raised and taken down", false, false, ["up", "down"]],
  ["left to the operator while the quota is reached", true, false, ["up"]],
  ["taken down by the next process", false, true, ["down"]],
] as const) {
  test(`the alarm is ${name}`, async (t) => {
    const port = new FakeDisk();
    port.low = wasLow;
    const { clock, disk } = await open(port);
    let raised = wasLow;
    const proposed: string[] = [];
    new DiskAlarm(
      { memberId: MemberId(1n) },
      {
        disk,
        blocksWrites: () => disk.isLow,
        isRaised: () => raised,
        quotaReached: () => quota,
        propose: async ({ action }) => {
          raised = action === AlarmAction.ACTIVATE;
          proposed.push(raised ? "up" : "down");
        },
        logger: silent,
      },
    );
    if (!wasLow) port.freeBytes = mebi;
    await clock.advance(2000);
    port.freeBytes = 800 * mebi;
    await clock.advance(3000);
    t.strictSame(proposed, expected);
    t.equal(port.low, false);
    disk.close();
  });
}
