import { test } from "tap";
import * as wire from "../../../src/store/wire/messages.ts";
import { StoreWorld } from "../../support/store-world.ts";

test("the keys of every revision are known, also to watchers that are thousands behind", async (t) => {
  const world = new StoreWorld();
  const made = Array.from({ length: 3000 }, (_, i) => (i % 7 === 0 ? [`a${i}`, `b${i}`] : [`a${i}`]));
  const first = world.store.revision + 1;
  for (const names of made) {
    const success = names.map((name) => ({ request_put: { key: Buffer.from(name) } }));
    world.done("txn", wire.TxnRequest.decode(wire.TxnRequest.encode({ success })));
  }
  const { keyspace } = world.store;
  t.same(
    made.map((_, i) => keyspace.names(first + i)),
    made,
  );
  t.equal(keyspace.names(first + made.length), null);
});
