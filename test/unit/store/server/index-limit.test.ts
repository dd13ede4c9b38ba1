import { test } from "tap";
import { IndexLimit, type IndexLimitModules } from "../../../../src/store/server/kv/index-limit.ts";

/** A limit that 1,000 keys without history reach. */
function limitWith(size: number, rows: number): IndexLimit {
  const store = {
    keyspace: { revision: 9, compactRevision: 0, index: { size, rows, nameBytes: 20 * size } },
    leases: { table: { size: 0 } },
  };
  return new IndexLimit(
    { bytesMax: 140_000 },
    { store: store as unknown as IndexLimitModules["store"], rejected() {} },
  );
}

const full = { code: "kv.no-memory" };

test("deleting the keys of a full index does not block the writes that lead to compaction", async (t) => {
  const limit = limitWith(1000, 2000);
  t.throws(() => limit.checkPut("key", false), full);
  t.doesNotThrow(() => limit.checkPut("compact_rev_key", false));
  t.doesNotThrow(() => limit.checkPut("/_coreos.com/fleet/machines/a/object", false));
});

test("far above the limit, only the agent's own writes are accepted", async (t) => {
  for (const limit of [limitWith(1300, 1300), limitWith(1000, 10_000)]) {
    t.throws(() => limit.checkPut("compact_rev_key", false), full);
    t.doesNotThrow(() => limit.checkPut("key", true));
    t.doesNotThrow(() => limit.checkLeaseGrant(true));
  }
});

test("keys deleted at the compacted revision do not block writes", async (t) => {
  const index = { size: 1000, rows: 1000, liveKeys: 0, nameBytes: 20_000 };
  const keyspace = { revision: 9, compactRevision: 8, index };
  const store = { keyspace, leases: { table: { size: 0 } } };
  const limit = new IndexLimit({ bytesMax: 140_000 }, { store, rejected() {} });
  t.throws(() => limit.checkPut("key", false), full, "the deletion must be compacted first");
  keyspace.compactRevision = 9;
  t.doesNotThrow(() => limit.checkPut("key", false));
  keyspace.revision = 10;
  t.doesNotThrow(() => limit.checkPut("key", false), "also after the next write");
  Object.assign(index, { size: 2000, rows: 2000, liveKeys: 1000, nameBytes: 40_000 });
  t.throws(() => limit.checkPut("key", false), full, "new keys still count");
});
