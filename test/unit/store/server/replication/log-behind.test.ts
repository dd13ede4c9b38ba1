/** A log that ends before what the state has applied lost durable entries; the member does not take part (docs/internals/format-wal.md). */
import { test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { Entries } from "../../../../../src/store/raft/entries.ts";
import type { SnapshotMeta } from "../../../../../src/store/raft/entry.ts";
import { joinLogAndState } from "../../../../../src/store/server/disk/server-storage.ts";
import { emptyHardState } from "../../../../../src/store/storage/wal/replay.ts";
import { entry, snapshot } from "../../storage/wal/support.ts";

type Parts = Parameters<typeof joinLogAndState>[0];

/** A log that begins after `start` and ends at `last`, beside a state at `applied`. */
function parts(start: number, last: number, applied: number, received: SnapshotMeta | null = null): Parts {
  const entries = Array.from({ length: last - start }, (_, i) => entry(start + 1 + i));
  return {
    log: { recordSnapshot: async () => {} },
    recovered: { hardState: emptyHardState, snapshot: snapshot(start), entries: Entries.of(entries) },
    database: { appliedIndex: Index(applied), received },
    paths: { data: "/data", state: "/data/db" },
  } as unknown as Parts;
}

test("a state within the log is joined, one beyond its end is refused", async (t) => {
  for (const applied of [5, 7, 9]) t.equal((await joinLogAndState(parts(5, 9, applied))).entries.length, 4);
  await t.rejects(joinLogAndState(parts(5, 9, 10)), {
    code: "server.log-behind",
    message: /\/data\/db is at index 10, but the log ends at index 9: .*Remove the member/,
  });
  await t.rejects(joinLogAndState(parts(5, 9, 4)), { code: "server.state-missing" });
});

test("a received snapshot that the log does not know yet makes the log reach as far", async (t) => {
  const joined = await joinLogAndState(parts(5, 9, 20, snapshot(20)));
  t.same([joined.snapshot.index, joined.entries.length], [20, 0]);
  await t.rejects(joinLogAndState(parts(5, 9, 21, snapshot(20))), { code: "server.log-behind" });
});
