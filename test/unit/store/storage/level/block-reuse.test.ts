/** The store reuses the memory of rows once the database has them. */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "tap";
import { Store } from "../../../../../src/store/state/store.ts";
import { PutRequest } from "../../../../../src/store/state/wire/messages.ts";
import { openLevel } from "./support.ts";

const sizes = [10, 900, 3000, 17_000, 50_000, 90_000, 200];
const valueAt = (index: number) => Buffer.alloc(sizes[index % sizes.length], `value ${index} `);
const puts = 600;

for (const [last, recentRevisionsMax, flushEvery] of [
  ["the write queue", 2, 60],
  ["the recent history", 60, 10],
]) {
  test(`values stay intact when ${last} holds a block longest`, async (t) => {
    const storage = await openLevel(join(t.testdir(), "db"));
    const store = new Store({ recentRevisionsMax }, { records: storage });
    const read = (index: number) => ({ index, value: store.keyspace.read(index + 1, 0).kv.value });
    const [reads, blocks, buffers] = [[], new Set(), new Set()];
    for (let index = 1; index <= puts; index++) {
      const request = PutRequest.decode(PutRequest.encode({ key: Buffer.from("k"), value: valueAt(index) }));
      const writes = [];
      store.apply(index, { kind: "put", requestId: BigInt(index), wallMs: 0, request }, writes);
      for (const run of writes.filter(({ block }) => block)) {
        blocks.add(run.block);
        buffers.add(run.value(0).buffer);
      }
      storage.write(writes, index);
      reads.push({ index, value: store.keyspace.remembered(index + 1)[0].kv.value });
      for (const age of [0, 5, 50]) if (age < index) reads.push(read(index - age));
      await (index % flushEvery === 0 ? storage.flush() : nextTurn());
    }
    for (let index = 1; index <= puts; index++) reads.push(read(index));
    await storage.close();
    const changed = reads.filter(({ index, value }) => !valueAt(index).equals(value));
    t.equal(changed.length, 0, "neither stored values nor those that readers kept have changed");
    t.ok(buffers.size < blocks.size, `${blocks.size} blocks used ${buffers.size} buffers`);
  });
}
