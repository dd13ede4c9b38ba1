import fc from "fast-check";
import { test } from "tap";
import { finish } from "../../../../../src/base/steps.ts";
import type { RowWrite } from "../../../../../src/store/state/storage.ts";
import { idKey, revisionKey, Table } from "../../../../../src/store/state/tables.ts";
import { Overlay } from "../../../../../src/store/storage/level/overlay.ts";
import { runKey } from "../../../../support/memory-records.ts";

const keys = [
  ...Array.from({ length: 30 }, (_, i) => revisionKey(250 + (i >> 1), i & 1)),
  idKey(Table.lease, 1n),
  Buffer.alloc(revisionKey(0, 0).length, Table.v2Directory),
];
const write = fc
  .tuple(fc.constantFrom(...keys), fc.option(fc.uint8Array({ maxLength: 2 })))
  .map(([key, value]): RowWrite => (value === null ? { type: "del", key } : { type: "put", key, value }));
const writes = fc.array(write, { size: "medium" });
/** Runs of some of the keys from `first` on, and then single writes in any order. */
const batch = (first: number) =>
  fc
    .tuple(fc.subarray([0, 2, 4, 6]), writes)
    .map(([starts, rest]) => [...starts.map((start) => runFrom(first + start)), ...rest]);

/** Three rows of two revisions. */
function runFrom(main: number) {
  const value = (at: number) => Buffer.of(main, at);
  return { type: "run", length: 3, bytes: 6, main: (at) => main + (at >> 1), sub: (at) => at & 1, value };
}

function rowsOf(write) {
  if (write.type !== "run") return [write];
  return Array.from(write, (_, at) => ({ type: "put", key: runKey(write, at), value: write.value(at) }));
}

function lastOf(all: readonly RowWrite[], key: Uint8Array): string {
  return shown(all.findLast((each) => Buffer.compare(each.key, key) === 0));
}

function shown(row: RowWrite | undefined): string {
  return row?.type === "put" ? `put ${row.value}` : (row?.type ?? "none");
}

test("the last write of a key counts, for who reads and for level, in whatever order keys come", async (t) => {
  const law = fc.property(batch(250), batch(258), (first, second) => {
    const overlay = new Overlay();
    overlay.add(first);
    const taken: RowWrite[] = [];
    const put = (key, value) => taken.push({ type: "put", key: Buffer.from(key), value });
    finish(overlay.take({ put, del: (key) => taken.push({ type: "del", key }) }));
    overlay.add(second);
    const both = [...first, ...second].flatMap(rowsOf);
    return keys.every(
      (key) =>
        lastOf(taken, key) === lastOf(first.flatMap(rowsOf), key) &&
        shown(overlay.get(key)) === lastOf(both, key),
    );
  });
  t.doesNotThrow(() => fc.assert(law));
});
