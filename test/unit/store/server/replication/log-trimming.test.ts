/** Which applied entries stay in memory. */
import { test } from "tap";
import { Index, Instant } from "../../../../../src/base/ids.ts";
import type { Raft } from "../../../../../src/store/raft/raft.ts";
import { newProgress } from "../../../../../src/store/raft/replication.ts";
import { snapshotMeta } from "../../../../../src/store/raft/snapshot.ts";
import { step } from "../../../../../src/store/raft/step.ts";
import { snapshotMetaAt } from "../../../../../src/store/server/replication/log-compaction.ts";
import { firstToKeep, type TrimFacts } from "../../../../../src/store/server/replication/log-trimming.ts";
import { configuration, entry, m, raftOf } from "../../raft/support.ts";

/** With its overhead, an entry counts for 1 MiB. */
const data = Buffer.alloc(2 ** 20 - 32);

/** All entries are applied; the term rises every ten. */
function filled(count: number, voters: number[]): Raft {
  const entries = Array.from({ length: count }, (_, i) =>
    entry(`${i + 1}@${1 + Math.floor(i / 10)}`, "normal", data),
  );
  const hardState = { term: entries.at(-1)!.term, vote: null, commit: Index(count) };
  return raftOf({ entries, hardState, applied: Index(count), configuration: configuration(voters) });
}

function leader(match: number): Raft {
  const raft = filled(100, [1, 2]);
  raft.role = "leader";
  raft.progress.set(m(2), Object.assign(newProgress(raft), { match }));
  return raft;
}

test("the first entry to keep", async (t) => {
  const rows: [string, Raft, Partial<TrimFacts>, number][] = [
    ["a single member keeps nothing", filled(100, [1]), {}, 101],
    ["except a short, complete log", filled(3, [1]), { applied: Index(3) }, 1],
    ["and entries that are not applied", filled(100, [1]), { applied: Index(50) }, 51],
    ["a leader keeps 4 MiB", leader(100), {}, 97],
    ["or fewer entries", leader(100), { recentEntries: 2 }, 99],
    ["and what a follower lacks", leader(80), {}, 81],
    ["up to 32 MiB", leader(10), {}, 69],
    ["or more during a snapshot transfer", leader(10), { held: Index(20) }, 11],
    ["but only an eighth of the memory", leader(10), { held: Index(20), memoryLimitBytes: 2 ** 29 }, 37],
    ["a follower keeps 4 MiB", filled(100, [1, 2, 3]), {}, 97],
    ["or 32 MiB while a member is unreachable", filled(100, [1, 2, 3]), { isConnected: () => false }, 69],
  ];
  const usual = { applied: Index(100), recentEntries: 5000, held: null, isConnected: () => true };
  for (const [what, raft, facts, first] of rows)
    t.equal(firstToKeep(raft, { ...usual, ...facts }), first, what);
});

test("a snapshot can stand at a trimmed entry until the log is compacted past it", async (t) => {
  const raft = filled(40, [1, 2, 3]);
  const indexes = Array.from({ length: 41 }, (_, i) => Index(i));
  const metas = indexes.map((index) => snapshotMeta(raft, index));
  const known = (): unknown[] => indexes.map((index) => snapshotMetaAt(raft, index));
  const now = Instant(0);
  step(raft, { type: "start", now });
  for (const keepFrom of [12, 21, 36]) step(raft, { type: "trim", now, keepFrom: Index(keepFrom) });
  t.equal(raft.log.bytes, 5 * 2 ** 20);
  t.strictSame(known(), metas);
  for (const last of [15, 38]) {
    step(raft, { type: "compact", now, keepFrom: Index(last + 1) });
    t.strictSame(
      known(),
      metas.map((meta) => (meta.index < last ? null : meta)),
    );
  }
});
