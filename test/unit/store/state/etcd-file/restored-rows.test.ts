import fc from "fast-check";
import { test } from "tap";
import { compareBytes, toLatin1, utf8 } from "../../../../../src/base/bytes.ts";
import { finish } from "../../../../../src/base/steps.ts";
import { AuthRow } from "../../../../../src/store/state/auth/auth-table.ts";
import type { EtcdEntry } from "../../../../../src/store/state/etcd-file/buckets.ts";
import { rowBuckets } from "../../../../../src/store/state/etcd-file/buckets.ts";
import { type RestoredRow, restoredRows } from "../../../../../src/store/state/etcd-file/restored-rows.ts";
import { LeaseRecord } from "../../../../../src/store/state/lease/lease-table.ts";
import { CompactionRecord } from "../../../../../src/store/state/mvcc/compaction.ts";
import { decodeChange, encodeChange } from "../../../../../src/store/state/mvcc/record.ts";
import { Store } from "../../../../../src/store/state/store.ts";
import { idKey, metaKey, revisionKey, revisionOf, Table } from "../../../../../src/store/state/tables.ts";
import { KeyValue } from "../../../../../src/store/state/wire/messages.ts";
import { MemoryRecords } from "../../../../support/memory-records.ts";

type Buckets = Record<string, readonly EtcdEntry[]>;

function restored(buckets: Buckets, revisions = 0): RestoredRow[] {
  return [...restoredRows((name) => buckets[name] ?? [], { revisions })];
}

function revision(main: number, sub: number, mark = ""): Buffer {
  const key = Buffer.alloc(17);
  key.writeBigUInt64BE(BigInt(main), 0);
  key[8] = 0x5f;
  key.writeBigUInt64BE(BigInt(sub), 9);
  return Buffer.concat([key, Buffer.from(mark)]);
}

function put(key: string, main: number, sub = 0): EtcdEntry {
  const kv = { key: Buffer.from(key), value: Buffer.from("v"), create_revision: main, mod_revision: main };
  return [revision(main, sub), KeyValue.encode({ ...kv, version: 1 })];
}

function deletion(key: string, main: number, sub = 0): EtcdEntry {
  return [revision(main, sub, "t"), KeyValue.encode({ key: Buffer.from(key) })];
}

/** `main/sub key`, `-` for a deletion, `.` behind the last of a revision. */
function told(rows: readonly RestoredRow[]): string[] {
  return rows
    .filter(([key]) => key[0] === Table.revision)
    .map(([key, row]) => {
      const { main, sub } = revisionOf(key);
      const { change, last } = decodeChange(row);
      return `${main}/${sub} ${change.deleted ? "-" : ""}${change.name}${last ? "." : ""}`;
    });
}

const change = fc.record({
  name: fc.string({ minLength: 1, maxLength: 5 }).map((text) => toLatin1(utf8.encode(text))),
  value: fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes)),
  version: fc.integer({ min: 1, max: 2 ** 40 }),
  lease: fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }),
  deleted: fc.boolean(),
});

test("law: history, leases, users and roles come back as the very rows that they were", async () => {
  const history = fc.array(fc.array(change, { minLength: 1, maxLength: 4 }), { maxLength: 8 });
  const leases = fc.uniqueArray(fc.bigInt({ min: 1n, max: 2n ** 63n - 1n }), { maxLength: 5 });
  fc.assert(
    fc.property(
      history,
      leases,
      fc.boolean(),
      fc.integer({ min: 2, max: 2 ** 40 }),
      (all, ids, on, authRevision) => {
        const rows: RestoredRow[] = [];
        for (const [i, changes] of all.entries()) {
          for (const [sub, { name, deleted, ...rest }] of changes.entries()) {
            const key = Buffer.from(name, "latin1");
            const kv = { key, create_revision: i + 2, mod_revision: i + 2, ...rest };
            const cleared = { ...kv, create_revision: 0, version: 0, value: Buffer.alloc(0), lease: 0n };
            const stored = { name, kv: deleted ? cleared : kv, deleted, index: 0, mark: null };
            rows.push([revisionKey(i + 2, sub), encodeChange(stored, sub === changes.length - 1)]);
          }
        }
        for (const ID of ids) {
          rows.push([idKey(Table.lease, ID), LeaseRecord.encode({ ID, TTL: 60, remaining_ms: 3000 })]);
        }
        rows.push([Buffer.from([Table.authUser, 0x61]), Buffer.from("user a")]);
        rows.push([Buffer.from([Table.authRole, 0x62]), Buffer.from("role b")]);
        const buckets: Record<string, EtcdEntry[]> = {};
        for (const { name, table, entry } of rowBuckets) {
          buckets[name] = rows.filter(([key]) => key[0] === table).map(([key, row]) => entry(key, row));
        }
        const counter = Buffer.alloc(8);
        counter.writeBigUInt64BE(BigInt(authRevision));
        buckets.auth = [
          [utf8.encode("authEnabled"), Buffer.from([on ? 1 : 0])],
          [utf8.encode("authRevision"), counter],
        ];
        rows.push([Buffer.from([Table.auth]), AuthRow.encode({ enabled: on, revision: authRevision })]);
        return sortedText(restored(buckets)) === sortedText(rows);
      },
    ),
  );
});

function sortedText(rows: readonly RestoredRow[]): string {
  return [...rows]
    .sort(([left], [right]) => compareBytes(left, right))
    .map(([key, row]) => `${toLatin1(key)}=${toLatin1(row)}`)
    .join("\n");
}

test("at the compact revision, where etcd drops deletions, the rest is counted anew", async (t) => {
  const key = [put("a", 3), put("b", 7, 1), put("c", 7, 3), put("d", 8), deletion("d", 9)];
  const meta: EtcdEntry[] = [[Buffer.from("finishedCompactRev"), revision(7, 0)]];
  t.strictSame(told(restored({ key, meta })), ["3/0 a.", "7/0 b", "7/1 c.", "8/0 d.", "9/0 -d."]);
  t.strictSame(
    told(restored({ key })),
    ["3/0 a.", "7/1 b", "7/3 c.", "8/0 d.", "9/0 -d."],
    "never compacted",
  );
});

/** A store over the rows. */
function storeOf(rows: RestoredRow[]): Store {
  const records = new MemoryRecords();
  const sorted = [...rows].sort(([left], [right]) => compareBytes(left, right));
  records.write(sorted.map(([key, value]) => ({ type: "put", key, value })));
  const store = new Store({}, { records });
  store.load(sorted);
  store.loaded(0 as never);
  return store;
}

test("a bump: the newest revision jumps, and all before it counts as compacted", async (t) => {
  const rows = restored({ key: [put("a", 3), put("a", 5)] }, 1000);
  const compaction = rows.find(([key]) => Buffer.compare(key, metaKey("compaction")) === 0)!;
  t.strictSame(
    { ...CompactionRecord.decode(compaction[1]) },
    { scheduled: 1005, finished: 0, event_index: 0 },
  );
  const store = storeOf(rows);
  t.equal(store.revision, 1005);
  t.equal(store.compactRevision, 1005);
  t.strictSame(finish(store.keyspace.changeSteps(1005)), [], "who watches from there gets what comes");
});

test("nothing but deletions at the compact revision leave it empty", async (t) => {
  const meta: EtcdEntry[] = [[Buffer.from("finishedCompactRev"), revision(4, 0)]];
  const store = storeOf(restored({ key: [put("a", 2), put("b", 5)], meta }));
  t.strictSame(finish(store.keyspace.changeSteps(4)), []);
  t.equal(finish(store.keyspace.changeSteps(5)).length, 1);
});

test("what is no database of etcd's is refused", async (t) => {
  t.throws(() => restored({ key: [[Buffer.from("short"), Buffer.alloc(0)]] }), { name: "RowError" });
  t.throws(() => restored({ key: [[revision(2, 0), Buffer.from([0xff])]] }), { name: "RowError" });
  t.throws(() => restored({ key: [[revision(2, 0), Buffer.from([0x0a, 9, 1])]] }), { name: "WireError" });
  t.throws(() => restored({ auth: [[Buffer.from("authRevision"), Buffer.alloc(3)]] }), { name: "RowError" });
});
