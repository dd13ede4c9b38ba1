import { test } from "tap";
import { KeyIndex } from "../../../../src/store/state/mvcc/key-index.ts";
import { LoadedChanges } from "../../../../src/store/state/mvcc/loaded-changes.ts";

/** Two runs and a part of one, and keys with puts, deletions and further lives in several of them. */
const changeCount = 36_000;
const keyCount = 5000;

test("stored changes make the same index as the changes themselves did", async (t) => {
  const inHistory = new KeyIndex();
  const sorted = new KeyIndex();
  const loaded = new LoadedChanges();
  const lives = new Map<string, { created: number; version: number }>();
  const names = Array.from({ length: keyCount }, (_, i) => `/registry/${(i * 7919) % keyCount}`);
  for (let i = 0; i < changeCount; i++) {
    const name = names[(i * i + 3 * i) % keyCount]!;
    const main = 2 + Math.floor(i / 3);
    const former = lives.get(name);
    const deleted = former !== undefined && i % 4 === 0;
    const mark = { main, sub: i % 3, valueBytes: deleted ? 0 : i % 100 };
    const life = { created: former?.created ?? main, version: (former?.version ?? 0) + 1 };
    if (deleted) lives.delete(name);
    else lives.set(name, life);
    const change = deleted ? { deleted, created: 0, version: 0 } : { deleted, ...life };
    if (deleted) inHistory.tombstones([name], mark);
    else inHistory.put(name, mark);
    loaded.add(name, mark, change);
  }
  let slices = 1;
  while (loaded.merge(sorted, 1000)) slices += 1;
  t.equal(slices, changeCount / 1000, "no slice is larger than was asked");
  t.equal(loaded.merge(sorted, 1000), false, "and nothing comes twice");

  const facts = ({ size, liveKeys, bytes }: KeyIndex): object => ({ size, liveKeys, bytes });
  t.same(facts(sorted), facts(inHistory));
  const all = { low: "", high: null };
  for (const revision of [2, 1000, 3000, 9000, 12_001, 20_000]) {
    t.equal(sorted.count(all, revision), inHistory.count(all, revision), `keys at ${revision}`);
    const differ = names.filter(
      (name) => JSON.stringify(sorted.at(name, revision)) !== JSON.stringify(inHistory.at(name, revision)),
    );
    t.same(differ, [], `each key at ${revision}`);
  }
});
