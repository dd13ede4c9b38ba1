import { test } from "tap";
import * as wire from "../../../../src/store/state/wire/messages.ts";
import { StoreWorld } from "../../../support/store-world.ts";

test("the keys of every revision are known, also to watchers that are thousands behind", async (t) => {
  const world = new StoreWorld();
  const made = Array.from({ length: 3000 }, (_, i) => (i % 7 === 0 ? [`a${i}`, `b${i}`] : [`a${i}`]));
  const first = world.store.revision + 1;
  for (const names of made) {
    const success = names.map((name) => ({ request_put: { key: Buffer.from(name) } }));
    world.done("txn", wire.TxnRequest.decode(wire.TxnRequest.encode({ success })));
  }
  const { keyspace } = world.store;
  const asked: string[] = [];
  const none = { watch: (name: string) => asked.push(name) < 0 };
  t.notOk(made.some((_, i) => keyspace.mayConcern(first + i, none)));
  t.same(asked, made.flat());
  t.ok(made.every((names, i) => keyspace.mayConcern(first + i, { watch: (name) => name === names.at(-1) })));
  t.ok(keyspace.mayConcern(first + made.length, none), "an unknown revision may concern any watcher");
});
