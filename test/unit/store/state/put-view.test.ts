import assert from "node:assert/strict";
import fc from "fast-check";
import { test } from "tap";
import { PutRequest, TxnRequest } from "../../../../src/store/state/wire/messages.ts";
import {
  haveSameKey,
  keyLength,
  keyName,
  PutRequestView,
  putBytes,
  TxnRequestView,
} from "../../../../src/store/state/wire/put-view.ts";

const bytes = fc.uint8Array({ maxLength: 3, max: 200 });
const flag = fc.boolean();
const lease = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const put = fc.record(
  { key: bytes, value: bytes, lease, prev_kv: flag, ignore_value: flag, ignore_lease: flag },
  { requiredKeys: [] },
);
const { txn } = fc.letrec((tie) => ({
  operations: fc.array(
    fc.oneof(
      { maxDepth: 2 },
      fc.record({ request_put: put }),
      fc.record({ request_range: fc.record({ key: bytes }) }),
      fc.record({ request_delete_range: fc.record({ key: bytes }) }),
      fc.record({ request_txn: tie("txn") }),
    ),
    { maxLength: 2 },
  ),
  txn: fc.record({
    compare: fc.array(fc.record({ key: bytes }), { maxLength: 1 }),
    success: tie("operations"),
    failure: tie("operations"),
  }),
}));

/** Two messages in a row, which repeats fields, with a few bytes changed. */
const input = (codec, message) =>
  fc
    .tuple(message, message, fc.array(fc.tuple(fc.nat(), fc.nat(60)), { maxLength: 2 }))
    .map(([first, second, changes]) => {
      const joined = Buffer.concat([codec.encode(first), codec.encode(second)]);
      for (const [at, byte] of changes) if (joined.length > 0) joined[at % joined.length] = byte;
      return joined;
    });

function outcome(codec, table, message, duplicates) {
  const padded = Buffer.concat([Buffer.from([0xff]), message, Buffer.from([0x20, 1])]);
  try {
    return table.encode(codec.decode(padded, duplicates, 1, 1 + message.length)).toString("hex");
  } catch (error) {
    return `${error.code} ${error.message}`;
  }
}

for (const [name, view, table, message] of [
  ["put", PutRequestView, PutRequest, put],
  ["txn", TxnRequestView, TxnRequest, txn],
]) {
  test(`a ${name} with views decodes or fails exactly as its table does`, async (t) => {
    const kinds = new Set();
    const check = (given, duplicates) => {
      const expected = outcome(table, table, given, duplicates);
      kinds.add(expected.startsWith("wire."));
      assert.equal(outcome(view, table, given, duplicates), expected);
    };
    fc.assert(fc.property(input(table, message), fc.constantFrom("merge", "reject"), check), {
      numRuns: 2000,
    });
    t.equal(kinds.size, 2, "both valid and invalid input was tried");
  });
}

test("a put that occurs twice in one operation is merged", async (t) => {
  const twice = Buffer.from("120a12030a01611203120162", "hex");
  const [{ request_put }] = TxnRequestView.decode(twice).success;
  t.same([String(request_put.key), String(request_put.value)], ["a", "b"]);
  t.throws(() => TxnRequestView.decode(twice, "reject"), { code: "wire.ambiguous" });
});

test("the accessors give the same for a view as for a plain request", async (t) => {
  const facts = (codec, ...puts) => {
    const [left, right] = puts.map((each) => codec.decode(PutRequest.encode(each)));
    return [
      keyLength(left),
      putBytes(left),
      keyName(left),
      haveSameKey(left, right),
      haveSameKey(left, left),
    ];
  };
  const check = (left, right) =>
    assert.deepEqual(facts(PutRequestView, left, right), facts(PutRequest, left, right));
  t.doesNotThrow(() => fc.assert(fc.property(put, put, check), { numRuns: 500 }));
});
