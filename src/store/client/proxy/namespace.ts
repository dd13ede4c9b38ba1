/**
 * A part of the keyspace that looks like all of it: keys get a prefix on their way in and lose it on their way out.
 *
 *     namespace app/   put a -> app/a   range [a, z) -> [app/a, app/z)   all keys, ["\0", "\0") -> [app/\0, app0)
 */
import { asBuffer, emptyBytes, prefixEnd } from "../../../base/bytes.ts";
import type { Compare, Event, Init, KeyValue, RequestOp, TxnRequest, WatchResponse } from "../../state/kv.ts";
import type { TxnResponse } from "../../state/wire/messages.ts";

/** What requests name: one key, or those from `key` on and before `range_end`. */
interface Keys {
  readonly key?: Uint8Array | undefined;
  readonly range_end?: Uint8Array | undefined;
}

export class Namespace {
  readonly #prefix: Buffer;
  /** The first key behind the namespace; `\0`, the end of all keys, if there is none. */
  readonly #end: Buffer;

  constructor(prefix: string) {
    this.#prefix = Buffer.from(prefix, "utf8");
    this.#end = asBuffer(prefixEnd(this.#prefix));
  }

  /** The key as the store has it. */
  inside(key: Uint8Array = emptyBytes): Uint8Array {
    return Buffer.concat([this.#prefix, key]);
  }

  /** The key as the client has it. */
  outside(key: Uint8Array): Uint8Array {
    return key.subarray(this.#prefix.length);
  }

  holds(key: Uint8Array): boolean {
    return this.#prefix.equals(key.subarray(0, this.#prefix.length));
  }

  keys<Request extends Keys>(request: Request): Request {
    const { range_end } = request;
    const key = this.inside(request.key);
    if (range_end === undefined || range_end.length === 0) return { ...request, key };
    const toTheEnd = range_end.length === 1 && range_end[0] === 0;
    return { ...request, key, range_end: toTheEnd ? this.#end : this.inside(range_end) };
  }

  txn(request: Init<TxnRequest>): Init<TxnRequest> {
    const operations = (list: readonly Init<RequestOp>[] = []): Init<RequestOp>[] =>
      list.map((each) => this.#operation(each));
    return {
      compare: (request.compare ?? []).map((compare: Init<Compare>) => this.keys(compare)),
      success: operations(request.success),
      failure: operations(request.failure),
    };
  }

  #operation(operation: Init<RequestOp>): Init<RequestOp> {
    const { request_range, request_put, request_delete_range, request_txn } = operation;
    if (request_range) return { request_range: this.keys(request_range) };
    if (request_put) return { request_put: this.keys(request_put) };
    if (request_delete_range) return { request_delete_range: this.keys(request_delete_range) };
    return request_txn ? { request_txn: this.txn(request_txn) } : operation;
  }

  pair<Pair extends KeyValue | undefined>(pair: Pair): Pair {
    return pair && { ...pair, key: this.outside(pair.key) };
  }

  pairs(list: readonly KeyValue[]): KeyValue[] {
    return list.map((pair) => this.pair(pair));
  }

  txnResponse(response: TxnResponse): TxnResponse {
    const responses = response.responses.map((each) => {
      const { response_range, response_put, response_delete_range, response_txn } = each;
      if (response_range)
        return { ...each, response_range: { ...response_range, kvs: this.pairs(response_range.kvs) } };
      if (response_put)
        return { ...each, response_put: { ...response_put, prev_kv: this.pair(response_put.prev_kv) } };
      if (response_delete_range) {
        const prev_kvs = this.pairs(response_delete_range.prev_kvs);
        return { ...each, response_delete_range: { ...response_delete_range, prev_kvs } };
      }
      return response_txn ? { ...each, response_txn: this.txnResponse(response_txn) } : each;
    });
    return { ...response, responses };
  }

  watchResponse(response: WatchResponse): WatchResponse {
    const events = response.events.map((event: Event) => {
      return { ...event, kv: this.pair(event.kv), prev_kv: this.pair(event.prev_kv) };
    });
    return { ...response, events };
  }
}
