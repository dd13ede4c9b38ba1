/** Rows of changes: what is read from one gives the same one again, and a damaged one is refused. */
import fc from "fast-check";
import { test } from "tap";
import { emptyBytes, equalBytes, toLatin1 } from "../../../../src/base/bytes.ts";
import {
  type Change,
  Deletion,
  decodeChange,
  encodeChange,
  StoredKeyValue,
} from "../../../../src/store/state/mvcc/record.ts";
import { WireError } from "../../../../src/store/state/wire/protobuf-reader.ts";

const counter = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const bytes = (min: number): fc.Arbitrary<Buffer> =>
  fc.uint8Array({ minLength: min, maxLength: 200 }).map((each) => Buffer.from(each));
const mark = fc.option(
  fc.record({
    action: fc.integer({ min: 1, max: 8 }),
    createdIndex: fc.oneof(fc.constant(0), counter),
    expiresMs: fc.oneof(fc.constant(0), counter),
  }),
);

const aPut: fc.Arbitrary<Change> = fc
  .record({
    ...{ key: bytes(1), value: bytes(0), created: counter, modified: counter, version: counter },
    ...{ lease: fc.bigInt({ min: -(1n << 63n), max: (1n << 63n) - 1n }), index: counter, mark },
  })
  .map(({ key, value, created, modified, version, lease, index, mark }) => ({
    name: toLatin1(key),
    kv: { key, create_revision: created, mod_revision: modified, version, value, lease },
    ...{ deleted: false, index, mark },
  }));
const aDeletion: fc.Arbitrary<Change> = fc
  .record({ key: bytes(1), modified: counter, index: counter, action: fc.nat(8) })
  .map(({ key, modified, index, action }) => {
    return new Deletion(
      toLatin1(key),
      modified,
      index,
      action ? { action, createdIndex: 0, expiresMs: 0 } : null,
    );
  });

test("a row that is read gives the same row, which is the table's, whatever is in it", async () => {
  const isSame = (change: Change, last: boolean): boolean => {
    const row = encodeChange(change, last);
    const read = decodeChange(row);
    const isKept = read.change.name === change.name && read.change.deleted === change.deleted;
    const byTable = StoredKeyValue.encode(StoredKeyValue.decode(row));
    return isKept && equalBytes(encodeChange(read.change, read.last), row) && equalBytes(byTable, row);
  };
  fc.assert(fc.property(fc.oneof(aPut, aDeletion), fc.boolean(), isSame), { numRuns: 500 });
});

test("a row that is cut is refused, or ends with a whole field", async (t) => {
  const kv = { key: Buffer.from("/a"), create_revision: 300, mod_revision: 300, version: 1, lease: 500n };
  const mark = { action: 2, createdIndex: 300, expiresMs: 1_000_000 };
  const change = { name: "/a", kv: { ...kv, value: Buffer.from("value") }, deleted: false, index: 301, mark };
  const row = encodeChange(change, true);
  let refused = 0;
  for (let length = 0; length < row.length; length++) {
    try {
      decodeChange(row.subarray(0, length));
    } catch (error) {
      t.type(error, WireError);
      refused++;
    }
  }
  // Eleven fields: so many ends are whole, and the empty row.
  t.equal(refused, row.length - 11);
  t.equal(decodeChange(emptyBytes).change.name, "");
});
