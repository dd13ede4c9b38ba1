import { test } from "tap";
import { encodeChange, Put } from "../../../../src/store/state/mvcc/record.ts";
import { ChangeRun, RowWriter } from "../../../../src/store/state/mvcc/revision-rows.ts";

/** Puts whose values are in one entry. */
function revisionOf(main: number, { count = 1, valueBytes = 10, entryBytes = count * (valueBytes + 1) }) {
  const entry = Buffer.alloc(entryBytes, main);
  const changes = Array.from({ length: count }, (_, sub) => {
    const put = new Put(String.fromCharCode(sub), main, sub, 0, null);
    put.setValue(entry, 0, valueBytes);
    return Object.assign(put, { created: 2, version: sub + 1 });
  });
  return { main, changes, eventIndex: main, bytes: count * (202 + valueBytes) };
}

test("runs hold every row in order, across blocks and large revisions", async (t) => {
  const shapes = [
    {},
    { count: 5 },
    { valueBytes: 3000 },
    { valueBytes: 70_000 },
    { count: 70 },
    { count: 30, valueBytes: 3000 },
  ];
  const revisions = Array.from({ length: 60 }, (_, i) => revisionOf(i + 2, shapes[i % shapes.length]));
  const [writer, writes] = [new RowWriter(), []];
  for (const revision of revisions) writer.append(revision, writes);
  t.ok(writes.length < revisions.length, "neighbours share a run");
  t.strictSame(
    writes.flatMap((run) =>
      Array.from(run, (_, at) => [run.main(at), run.sub(at), run.value(at).toString("hex")]),
    ),
    revisions.flatMap(({ main, changes }) =>
      changes.map((change, sub) => [
        main,
        sub,
        encodeChange(change, sub === changes.length - 1).toString("hex"),
      ]),
    ),
  );
});

test("a large value stays in its entry, unless that keeps much more alive", async (t) => {
  const writer = new RowWriter();
  t.ok(writer.append(revisionOf(2, { valueBytes: 70_000 }), []) instanceof ChangeRun);
  const rows = writer.append(revisionOf(3, { valueBytes: 70_000, entryBytes: 1_000_000 }), []);
  t.ok(rows.row(0).buffer.byteLength < 200_000);
});
