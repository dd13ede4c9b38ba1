/** No transaction reads the same large values without end. */
import { test } from "tap";
import { finish } from "../../../../src/base/steps.ts";
import { reserveShortfall } from "../../../../src/store/server/kv/response-memory.ts";
import { compareCostSteps } from "../../../../src/store/state/mvcc/compare-cost.ts";
import * as wire from "../../../../src/store/state/wire/messages.ts";
import { StoreWorld } from "../../../support/store-world.ts";

const world = new StoreWorld();
const value = Buffer.alloc(2 ** 20, 1);
for (let i = 0; i < 8; i++) world.done("put", wire.PutRequest.create({ key: Buffer.from(`k${i}`), value }));

const { VALUE, VERSION } = wire.CompareTarget;
const all = { key: Buffer.from("k"), range_end: Buffer.from("l") };
const one = { key: Buffer.from("k0") };
const compares = (count, target, keys) =>
  Array(count).fill({ ...keys, target, result: wire.CompareResult.GREATER });
const txn = (init) => wire.TxnRequest.decode(wire.TxnRequest.encode(init));

test("the comparisons of a write are limited", async (t) => {
  const check = (init) => {
    const steps = compareCostSteps(world.store.keyspace.index, txn(init));
    if (steps) finish(steps);
  };
  const nested = (compare) => ({ failure: Array(3).fill({ request_txn: { compare } }) });
  const rejected = { code: "kv.too-many-operations" };
  t.doesNotThrow(() => check({ compare: compares(30, VALUE, all) }));
  t.throws(() => check({ compare: compares(40, VALUE, all) }), rejected);
  t.doesNotThrow(() => check({ compare: compares(128, VERSION, all) }), "versions are in the index");
  t.throws(() => check(nested(compares(100, VALUE, one))), rejected);
});

test("comparisons yield after each large value", async (t) => {
  for (const [keys, count, reads] of [
    [all, 4, 32],
    [one, 20, 20],
  ]) {
    const steps = [...world.store.readTxnSteps(txn({ compare: compares(count, VALUE, keys) }))];
    t.ok(steps.length >= reads - count + 3, `${steps.length} pauses in ${reads} reads`);
  }
});

test("a response above its estimate is reserved before it is encoded", async (t) => {
  const response = finish(
    world.store.readTxnSteps(txn({ success: [{ request_txn: { success: [{ request_range: all }] } }] })),
  );
  const memory = (responseBytes, isGranted) => ({
    memory: { responseBytes, reserve: () => Promise.resolve(isGranted) },
  });
  t.equal(reserveShortfall(response, memory(2 ** 25, false)), response);
  t.equal(await reserveShortfall(response, memory(0, true)), response);
  await t.rejects(reserveShortfall(response, memory(0, false)), /was applied, but its response does not fit/);
});
