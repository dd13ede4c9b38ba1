/** etcdserverpb.KV. */

import { isReadOnly } from "../../store/check.ts";
import type { KvClient } from "../../store/kv.ts";
import {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  TxnRequest,
  TxnResponse,
} from "../../store/wire/messages.ts";
import { PutRequestView, TxnRequestView } from "../../store/wire/put-view.ts";
import type { StreamMethod, UnaryMethod } from "../transport/grpc-method.ts";
import type { Gate } from "./gate.ts";
import { answerWithStream } from "./stream.ts";
import { unary } from "./unary.ts";

/** KV.Range (etcd.md 4.3). */
export function kvRange(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(RangeRequest, RangeResponse, gate, (request, options) => kv.range(request, options), {
    start: kv.startRange?.bind(kv),
  });
}

/** KV.RangeStream (etcd.md 4.3): the answer of a range in pieces; header, more and count come with the last one. */
export function kvRangeStream(kv: KvClient, gate: Gate): StreamMethod {
  return answerWithStream(RangeRequest, RangeStreamResponse, gate, async function* (request, options) {
    for await (const range_response of kv.rangeStream(request, options)) yield { range_response };
  });
}

/** KV.Put (etcd.md 4.4). */
export function kvPut(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(
    kv.startPut ? PutRequestView : PutRequest,
    PutResponse,
    gate,
    (request, options) => kv.put(request, options),
    { start: kv.startPut?.bind(kv), writes: true },
  );
}

/** KV.DeleteRange (etcd.md 4.4). */
export function kvDeleteRange(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(
    DeleteRangeRequest,
    DeleteRangeResponse,
    gate,
    (request, options) => kv.deleteRange(request, options),
    { start: kv.startDeleteRange?.bind(kv), writes: true },
  );
}

/** KV.Txn (etcd.md 4.5). */
export function kvTxn(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(
    kv.startTxn ? TxnRequestView : TxnRequest,
    TxnResponse,
    gate,
    (request, options) => kv.txn(request, options),
    { start: kv.startTxn?.bind(kv), writes: (request) => !isReadOnly(request) },
  );
}

/** KV.Compact (etcd.md 4.6). */
export function kvCompact(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(
    CompactionRequest,
    CompactionResponse,
    gate,
    (request, options) => kv.compact(request, options),
    { writes: true },
  );
}
