import fc from "fast-check";
import { test } from "tap";
import { Overlay } from "../../../../src/storage/level/overlay.ts";
import type { RowWrite } from "../../../../src/store/storage.ts";
import { idKey, revisionKey, Table } from "../../../../src/store/tables.ts";

const keys = [
  ...Array.from({ length: 30 }, (_, i) => revisionKey(250 + (i >> 1), i & 1)),
  idKey(Table.lease, 1n),
  Buffer.alloc(revisionKey(0, 0).length, Table.v2Directory),
];
const write = fc
  .tuple(fc.constantFrom(...keys), fc.option(fc.uint8Array({ maxLength: 2 })))
  .map(([key, value]): RowWrite => (value === null ? { type: "del", key } : { type: "put", key, value }));
const writes = fc.array(write, { size: "medium" });
/** As history is written, and then in any order. */
const batch = fc
  .tuple(writes, writes)
  .map(([first, rest]) => [...first.sort((a, b) => Buffer.compare(a.key, b.key)), ...rest]);

function lastOf(all: readonly RowWrite[], key: Uint8Array): string {
  return shown(all.findLast((each) => Buffer.compare(each.key, key) === 0));
}

function shown(row: RowWrite | undefined): string {
  return row?.type === "put" ? `put ${row.value}` : (row?.type ?? "none");
}

test("the last write of a key counts, for who reads and for level, in whatever order keys come", async (t) => {
  const law = fc.property(batch, batch, (first, second) => {
    const overlay = new Overlay();
    overlay.add(first);
    const taken = [...overlay.take()];
    overlay.add(second);
    const both = [...first, ...second];
    return keys.every(
      (key) => lastOf(taken, key) === lastOf(first, key) && shown(overlay.get(key)) === lastOf(both, key),
    );
  });
  t.doesNotThrow(() => fc.assert(law));
});
