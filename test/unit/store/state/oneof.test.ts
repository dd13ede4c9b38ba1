/** Duplicate fields are decoded as protobuf specifies, and never leave the API layer. */

import { test } from "tap";
import { AssertionFailure } from "../../../../src/base/assert.ts";
import type { UnaryMethod } from "../../../../src/store/api/transport/grpc-method.ts";
import { gateElsewhere } from "../../../../src/store/api/v3/gate.ts";
import { kvMethods } from "../../../../src/store/api/v3/kv.ts";
import { ProclaimRequest } from "../../../../src/store/state/wire/concurrency-messages.ts";
import * as wire from "../../../../src/store/state/wire/messages.ts";
import { field, hiddenPut, member, success } from "../../../support/raw-protobuf.ts";
import { callUnary } from "../../../support/unary.ts";

const { range, put, remove, txn } = member;
const [a, b, v] = ["a", "b", "v"].map((text) => Buffer.from(text));

const cases = [
  ["the last member remains", wire.RequestOp, [range("a"), put("b")], { request_put: { key: b } }],
  ["in any order", wire.RequestOp, [put("b"), txn(), range("a")], { request_range: { key: a } }],
  [
    "occurrences of one member are merged",
    wire.RequestOp,
    [put("a", field(2, "v")), put("b")],
    { request_put: { key: b, value: v } },
  ],
  [
    "another member between them clears the first",
    wire.RequestOp,
    [put("a", field(2, "v")), remove("a"), put("b")],
    { request_put: { key: b } },
  ],
  [
    "merging appends to lists",
    wire.RequestOp,
    [txn(success(put("a"))), txn(success(remove("b")))],
    { request_txn: { success: [{ request_put: { key: a } }, { request_delete_range: { key: b } }] } },
  ],
  ["scalars", wire.Compare, [field(4, 7), field(7, "v"), field(6, 0)], { mod_revision: 0 }],
  ["a watch request", wire.WatchRequest, [field(1, field(1, "a")), field(3)], { progress_request: {} }],
  ["a response", wire.ResponseOp, [field(1), field(2)], { response_put: {} }],
  [
    "a message outside a oneof",
    ProclaimRequest,
    [field(1, field(1, "a")), field(1, field(2, "b"))],
    { leader: { name: a, key: b } },
  ],
];

for (const [name, codec, fields, expected] of cases) {
  test(name, async (t) => {
    const bytes = Buffer.concat(fields);
    t.strictSame(codec.decode(bytes), codec.decode(codec.encode(expected), "reject"));
    t.throws(() => codec.decode(bytes, "reject"), { code: "wire.ambiguous" });
  });
}

test("the tag names the member", async (t) => {
  t.equal(wire.RequestOp.decode(Buffer.concat([range("a"), put("b")])).kind, "request_put");
  t.equal(wire.RequestOp.decode(Buffer.alloc(0)).kind, undefined);
  t.equal(wire.RequestOp.create({ request_txn: {} }).kind, "request_txn");
  t.throws(() => wire.RequestOp.encode({ request_put: {}, request_range: {} }), AssertionFailure);
});

test("the bytes for the log or the next server have one meaning", async (t) => {
  const passedOn = async (message) => {
    let bytes = null;
    const kv = {
      async txn(_request, { raw }) {
        bytes = raw;
        return {};
      },
    };
    await callUnary(kvMethods(kv, gateElsewhere).Txn as UnaryMethod, {
      message,
      path: "",
      metadata: new Map(),
    });
    return bytes;
  };
  t.same(await passedOn(hiddenPut("a", "b")), success(txn(success(put("x")))));
  const ordinary = success(put("a"));
  t.equal(await passedOn(ordinary), ordinary, "an ordinary request is not encoded again");
});
