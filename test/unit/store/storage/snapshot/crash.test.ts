/**
 * Snapshot files on a disk that loses, tears and refuses: a file that has its name is whole whenever the power goes, there is always one
 * once there was one, and of a received file only good bytes are ever gone on from.
 */
import { test } from "tap";
import { MemberId } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { SnapshotFiles } from "../../../../../src/store/storage/snapshot/snapshot-files.ts";
import { type SeededRandom, seededRandom } from "../../../../support/random.ts";
import { SimDisk } from "../../../../support/sim-files.ts";
import { snapshotDiskOn } from "../../../../support/snapshot-disk.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";
import { bytesOf, clusterId, metaAt, openFiles, rowsIn, streamOf } from "./support.ts";

const runs = 60;
const first = Number(process.env.SEED ?? 1);

/** Lets time pass until the promise is settled, for so many steps at most. */
async function settled<Value>(
  clock: VirtualClock,
  promise: Promise<Value>,
  stepsMax: number,
): Promise<Value | null> {
  let outcome: { value: Value } | { error: unknown } | null = null;
  promise.then(
    (value) => {
      outcome = { value };
    },
    (error) => {
      outcome = { error };
    },
  );
  for (let step = 0; step < stepsMax && outcome === null; step++) await clock.pass(0.5, 0.5);
  const done = outcome as { value: Value } | { error: unknown } | null;
  return done !== null && "value" in done ? done.value : null;
}

function world(seed: number): { random: SeededRandom; clock: VirtualClock; disk: SimDisk } {
  const random = seededRandom(seed);
  const clock = new VirtualClock();
  return { random, clock, disk: new SimDisk({}, { random, clock }) };
}

function crash(disk: SimDisk, random: SeededRandom): void {
  if (random.chance(0.4)) disk.kill();
  else disk.cut();
}

async function open(disk: SimDisk, clock: VirtualClock): Promise<SnapshotFiles> {
  const options = { directory: "/snap", clusterId, self: MemberId(1n) };
  const opening = SnapshotFiles.open(options, { disk: snapshotDiskOn(disk.start()), clock, logger: silent });
  const files = await settled(clock, opening, 5000);
  if (files === null) throw new Error("the start failed");
  return files;
}

test("making: the newest file is proven, and never older than one that was acknowledged", async (t) => {
  let [made, cut] = [0, 0];
  for (let seed = first; seed < first + runs; seed++) {
    const { random, clock, disk } = world(seed);
    let acknowledged = 0;
    for (let index = 10; index < 60; index += 10) {
      const files = await open(disk, clock);
      const { newest } = files;
      if ((newest?.meta.index ?? 0) < acknowledged) throw new Error(`seed ${seed}: ${acknowledged} is lost`);
      if (newest && (await settled(clock, rowsIn(newest), 5000)) === null) {
        throw new Error(`seed ${seed}: ${newest.path} is damaged`);
      }
      disk.faults.syncFails = random.chance(0.2) ? 0.2 : 0;
      const making = files.make(metaAt(index), streamOf(index, 200), 0);
      const file = await settled(clock, making, random.chance(0.5) ? 5000 : random.below(60));
      disk.faults.syncFails = 0;
      if (file === null) cut++;
      else {
        made++;
        acknowledged = index;
      }
      crash(disk, random);
    }
  }
  t.ok(made > runs && cut > runs, `${made} made, ${cut} interrupted, seeds from ${first}`);
});

test("receiving: over crashes and restarts the file becomes whole, and nothing else does", async (t) => {
  const source = await (await openFiles(t.testdir())).make(metaAt(100), streamOf(100, 3000), 0);
  const good = await bytesOf(source);
  const identity = { ...metaAt(100), bytes: source.bytes, checksum: source.checksum };
  let [crashes, resumed] = [0, 0];
  for (let seed = first; seed < first + runs / 3; seed++) {
    const { random, clock, disk } = world(seed);
    for (let attempt = 0; ; attempt++) {
      if (attempt > 200) throw new Error(`seed ${seed}: it never comes to an end`);
      const files = await open(disk, clock);
      const receiving = async (): Promise<boolean> => {
        const incoming = await files.incoming(identity);
        if (incoming.offset > 0) resumed++;
        for (let at = incoming.offset; at < good.length; ) {
          const end = Math.min(good.length, at + 1 + random.below(60_000));
          await incoming.append(good.subarray(at, end));
          at = end;
        }
        await files.adopt(await incoming.finish());
        return true;
      };
      const done = await settled(clock, receiving(), attempt > 5 ? 5000 : random.below(40));
      if (done) {
        if ((await settled(clock, rowsIn(files.newest!), 5000)) !== 3000)
          throw new Error(`seed ${seed}: other rows`);
        disk.cut();
        break;
      }
      crash(disk, random);
      crashes++;
    }
  }
  t.ok(crashes > 0 && resumed > 0, `${crashes} crashes, ${resumed} times gone on, seeds from ${first}`);
});
