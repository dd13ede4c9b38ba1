/** A log that is kept behind an older snapshot than the one it records, for a member that has to begin there again. */
import fs from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import { type Test, test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import type { Entry } from "../../../../../src/store/raft/entry.ts";
import { emptySnapshot, Replay } from "../../../../../src/store/storage/wal/replay.ts";
import { Wal } from "../../../../../src/store/storage/wal/wal.ts";
import { batch, entry, metadata, openWal, segmentPaths, snapshot, story } from "./support.ts";

const data = "x".repeat(400);

/** Entries 1 to 100 in several segments, cut at 40 and at 80 and kept behind 20. */
async function filled(t: Test): Promise<string> {
  const directory = join(t.testdir(), "wal");
  const { wal } = await openWal(directory);
  for (let index = 1; index <= 100; index++) {
    await wal.append(batch(entry(index, 1, data)));
    if (index === 40 || index === 80) await wal.recordSnapshot(snapshot(index), Index(20));
  }
  await wal.close();
  return directory;
}

function openAt(directory: string, index: number): ReturnType<typeof Wal.open> {
  const base = index === 0 ? emptySnapshot : snapshot(index);
  return Wal.open({ directory, metadata, segmentBytes: 8192, base }, { logger: silent });
}

test("a start begins at the newest snapshot, and with a base at that", async (t) => {
  const directory = await filled(t);
  const usual = await openWal(directory);
  t.equal(usual.recovered.snapshot.index, 80);
  t.equal(usual.recovered.entries.length, 20);
  await usual.wal.close();
  const { wal, recovered } = await openAt(directory, 20);
  const backlog = [...recovered.backlog!()];
  t.equal(recovered.snapshot.index, 80);
  t.strictSame(
    backlog.map(({ length }) => length),
    [20, 40],
    "one batch per compaction",
  );
  t.strictSame(
    [...backlog.flatMap((entries) => [...entries]), ...recovered.entries].map(({ index }) => index),
    Array.from({ length: 80 }, (_, i) => 21 + i),
  );
  t.ok(recovered.hardState.commit >= 80, "what a snapshot covered is committed");
  // It goes on, and older snapshots than the recorded one change nothing.
  await wal.append(batch(entry(101, 1, data)));
  const before = segmentPaths(directory);
  await wal.recordSnapshot(snapshot(60));
  t.strictSame(segmentPaths(directory), before);
  await wal.recordSnapshot(snapshot(101), Index(90));
  await wal.close();
  const again = await openAt(directory, 90);
  t.equal([...again.recovered.backlog!()][0]?.firstIndex, 91);
  await again.wal.close();
});

test("a log that does not reach back is refused, and left as it is", async (t) => {
  const directory = await filled(t);
  const before = segmentPaths(directory);
  await t.rejects(openAt(directory, 0), { code: "wal.corrupt", message: /entries 1 to \d+ are missing/ });
  t.strictSame(segmentPaths(directory), before);
  const { wal } = await openWal(directory);
  await wal.recordSnapshot(snapshot(300));
  await wal.close();
  await t.rejects(openAt(directory, 20), { code: "wal.corrupt" }, "replaced by a received snapshot");
});

test("segments that only a base needs are read only for it", async (t) => {
  const directory = await filled(t);
  const oldest = segmentPaths(directory)[0]!;
  const bytes = fs.readFileSync(oldest);
  bytes[5000]! ^= 1;
  fs.writeFileSync(oldest, bytes);
  const { wal } = await openWal(directory);
  await wal.close();
  await t.rejects(openAt(directory, 20), { code: "wal.corrupt" });
});

test("law: behind a base the replay has the entries that a plain replay had, whatever was rewritten", async () => {
  const step = fc.oneof(
    { weight: 5, arbitrary: fc.record({ back: fc.nat(3), count: fc.integer({ min: 1, max: 4 }) }) },
    { weight: 1, arbitrary: fc.constant("snapshot" as const) },
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), fc.nat(20), (steps, at) => {
      const [plain, full] = [new Replay(), new Replay(emptySnapshot)];
      const records: Parameters<Replay["add"]>[0][] = [];
      const add = (record: Parameters<Replay["add"]>[0]): void => {
        records.push(record);
        if (plain.add(record) !== null || full.add(record) !== null) throw new Error("refused");
      };
      let term = 1;
      let committed = 0;
      for (const one of steps) {
        const { entries } = full.state();
        const last = entries.length;
        if (one === "snapshot") {
          if (last <= committed) continue;
          committed = last;
          add({ type: "snapshot", meta: snapshot(last, entries.at(last - 1)!.term) });
          continue;
        }
        const from = Math.max(committed, last - one.back) + 1;
        if (from <= last) term++;
        for (let i = 0; i < one.count; i++) add({ type: "entry", entry: entry(from + i, term) });
      }
      const all = full.state().entries;
      const base = Math.min(at, committed);
      const replay = new Replay(base === 0 ? emptySnapshot : snapshot(base, all.at(base - 1)!.term));
      const taken: Entry[] = [];
      for (const record of records) {
        if (replay.add(record) !== null) return false;
        taken.push(...replay.takeCommitted());
      }
      const tail = plain.state();
      return (
        replay.gap() === null &&
        story([...taken, ...replay.state().entries]) === story(all.slice(base)) &&
        story(tail.entries) === story(all.slice(tail.snapshot.index))
      );
    }),
  );
});
