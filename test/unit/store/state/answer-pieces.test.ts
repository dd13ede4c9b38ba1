import { test } from "tap";
import {
  deletionPieces,
  hasManyPairs,
  hasManyPrevious,
  txnPieces,
} from "../../../../src/store/state/wire/answer-pieces.ts";
import {
  DeleteRangeResponse,
  KeyValue,
  RangeResponse,
  ResponseHeader,
  ResponseOp,
  TxnResponse,
} from "../../../../src/store/state/wire/messages.ts";

const header = ResponseHeader.create({ cluster_id: 1n, member_id: 2n, revision: 300, raft_term: 4n });

function pairs(count: number, valueBytes = 10): KeyValue[] {
  return Array.from({ length: count }, (_, at) =>
    KeyValue.create({ key: Buffer.from(`key/${at}`), value: Buffer.alloc(valueBytes, at), mod_revision: at }),
  );
}

function run(steps: Generator<undefined, Uint8Array[]>): { bytes: Buffer; steps: number; longest: number } {
  for (let count = 1; ; count++) {
    const { done, value } = steps.next();
    if (!done) continue;
    return {
      bytes: Buffer.concat(value),
      steps: count,
      longest: Math.max(...value.map((each) => each.length)),
    };
  }
}

const range = (count: number): ResponseOp =>
  ResponseOp.create({
    response_range: RangeResponse.create({ header, kvs: pairs(count), more: true, count }),
  });
const deletion = (count: number): ResponseOp =>
  ResponseOp.create({ response_delete_range: { header, deleted: count, prev_kvs: pairs(count) } });
const txn = (...responses: ResponseOp[]): TxnResponse => ({ header, succeeded: true, responses });

test("the pieces are the message, nested or not", async (t) => {
  const put = ResponseOp.create({ response_put: { header: undefined, prev_kv: undefined } });
  const inner = ResponseOp.create({ response_txn: txn(put, deletion(500), range(1)) });
  for (const response of [
    txn(range(5000)),
    txn(put, range(1), deletion(40), put, range(300), range(0)),
    txn(inner, put, inner),
  ]) {
    t.ok(hasManyPairs(response));
    t.ok(run(txnPieces(response)).bytes.equals(TxnResponse.encode(response)));
  }
  const deleted = { header, deleted: 1000, prev_kvs: pairs(1000) };
  t.ok(hasManyPrevious(deleted));
  t.ok(run(deletionPieces(deleted)).bytes.equals(DeleteRangeResponse.encode(deleted)));
  t.notOk(hasManyPairs(txn(put, range(3), deletion(2))), "the usual answer takes no steps");
});

test("no step encodes very much", async (t) => {
  const many = run(deletionPieces({ header, deleted: 1, prev_kvs: pairs(100_000) }));
  t.ok(many.steps > 300 && many.longest < 16 * 1024, `${many.steps} steps, at most ${many.longest} bytes`);
  const large = run(
    txnPieces(
      txn(
        deletion(1),
        ResponseOp.create({ response_range: { header, kvs: pairs(100, 100_000), more: false, count: 100 } }),
      ),
    ),
  );
  t.ok(large.steps > 30 && large.longest < 400_000, `${large.steps} steps, at most ${large.longest} bytes`);
});
