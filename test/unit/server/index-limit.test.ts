import { test } from "tap";
import { IndexLimit, type IndexLimitModules } from "../../../src/server/kv/index-limit.ts";

/** A limit that 1,000 keys without history reach. */
function limitWith(size: number, rows: number): IndexLimit {
  const store = { keyspace: { index: { size, rows, nameBytes: 20 * size } }, leases: { table: { size: 0 } } };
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
