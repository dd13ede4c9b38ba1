/** etcdserverpb.KV (etcd.md 4.3 to 4.6). */

import { isReadOnly } from "../../state/check.ts";
import type { KvClient } from "../../state/kv.ts";
import { streamedRange } from "../../state/wire/answer-pieces.ts";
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
} from "../../state/wire/messages.ts";
import { PutRequestView, TxnRequestView } from "../../state/wire/put-view.ts";
import type { GrpcMethod } from "../transport/grpc-method.ts";
import type { Gate } from "./gate.ts";
import { answerWithStream } from "./stream.ts";
import { unary } from "./unary.ts";

export function kvMethods(kv: KvClient, gate: Gate): Record<string, GrpcMethod> {
  return {
    Range: unary(RangeRequest, RangeResponse, gate, (request, options) => kv.range(request, options), {
      start: kv.startRange?.bind(kv),
    }),
    // The answer of a range in pieces; header, more and count come with the last one.
    RangeStream: answerWithStream(
      RangeRequest,
      RangeStreamResponse,
      gate,
      async function* (request, options) {
        if (kv.encodedRangeStream) {
          for await (const pieces of kv.encodedRangeStream(request, options)) yield streamedRange(pieces);
        } else for await (const range_response of kv.rangeStream(request, options)) yield { range_response };
      },
    ),
    Put: unary(
      kv.startPut ? PutRequestView : PutRequest,
      PutResponse,
      gate,
      (request, options) => kv.put(request, options),
      { start: kv.startPut?.bind(kv), writes: true },
    ),
    DeleteRange: unary(
      DeleteRangeRequest,
      DeleteRangeResponse,
      gate,
      (request, options) => kv.deleteRange(request, options),
      { start: kv.startDeleteRange?.bind(kv), writes: true },
    ),
    Txn: unary(
      kv.startTxn ? TxnRequestView : TxnRequest,
      TxnResponse,
      gate,
      (request, options) => kv.txn(request, options),
      { start: kv.startTxn?.bind(kv), writes: (request) => !isReadOnly(request) },
    ),
    Compact: unary(
      CompactionRequest,
      CompactionResponse,
      gate,
      (request, options) => kv.compact(request, options),
      { writes: true },
    ),
  };
}
