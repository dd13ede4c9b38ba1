/**
 * Reads of the local state that may be wide: in slices (slices.ts), as objects, as encoded bytes, or piece by piece. The
 * answers are those of the moment of the call. A get of one key takes none of this way.
 */

import { MemoryKind } from "../../../base/memory-account.ts";
import { type Reply, replyWith } from "../../../base/reply.ts";
import type { CallOptions, KvReply, Pieces } from "../../state/kv.ts";
import { type Collected, type EncodedRange, isSmall } from "../../state/mvcc/range.ts";
import {
  decodedForm,
  encodedForm,
  type ResponseForm,
  rangeSizeSteps,
  txnSizeSteps,
} from "../../state/mvcc/range-size.ts";
import type { RangePieces } from "../../state/mvcc/range-stream.ts";
import type { RangeForm, Store } from "../../state/store.ts";
import * as wire from "../../state/wire/messages.ts";
import { reserve, reserveSteps } from "./response-memory.ts";
import type { Slices } from "./slices.ts";

/** One piece of a streamed range, decoded and encoded. A sorted range also holds the positions of all its keys. */
const streamBytes = 1024 * 1024;

export interface ReadsModules {
  readonly store: Store;
  readonly slices: Slices;
  /** A whole header: `revision` as the answer was computed at. */
  readonly header: (revision: number | undefined) => wire.ResponseHeader;
}

export class Reads {
  readonly #modules: ReadsModules;

  constructor(modules: ReadsModules) {
    this.#modules = modules;
  }

  range(request: wire.RangeRequest, options: CallOptions, reply: Reply<wire.RangeResponse>): void {
    if (isImmediate(request, options)) reply.resolve(this.#get(request, options));
    else replyWith(reply, this.#decoded(request, options));
  }

  /** The same, but a large response comes encoded. */
  rangeInPieces(request: wire.RangeRequest, options: CallOptions, reply: KvReply<wire.RangeResponse>): void {
    if (isSmall(request)) this.range(request, options, reply);
    else replyWith(reply, this.#encoded(request, options));
  }

  async #decoded(request: wire.RangeRequest, options: CallOptions): Promise<wire.RangeResponse> {
    const { store, slices, header } = this.#modules;
    const reserving = this.#reserve(request, options, decodedForm);
    if (reserving) await reserving;
    if (isSmall(request)) return this.#get(request, options);
    const response = await slices.run(store.rangeSteps(request), options.signal);
    response.header = header(response.header?.revision);
    return response;
  }

  /** One key is charged after it is read, which saves a lookup. */
  #get(request: wire.RangeRequest, { memory }: CallOptions): wire.RangeResponse {
    const response = this.#modules.store.range(request);
    memory?.hold(MemoryKind.responses, response.kvs[0]?.value.length ?? 0);
    response.header = this.#modules.header(response.header?.revision);
    return response;
  }

  #reserve(request: wire.RangeRequest, options: CallOptions, form: ResponseForm): Promise<void> | null {
    if (isImmediate(request, options)) return null;
    const { store, slices } = this.#modules;
    return reserveSteps(rangeSizeSteps(store.keyspace.index, request, form), options, slices);
  }

  async txn(request: wire.TxnRequest, options: CallOptions, form: RangeForm): Promise<wire.TxnResponse> {
    const { store, slices } = this.#modules;
    const reserving = reserveSteps(txnSizeSteps(store.keyspace.index, request), options, slices);
    if (reserving) await reserving;
    return slices.run(store.readTxnSteps(request, form), options.signal);
  }

  /** Pieces of an encoded answer, header included. */
  async #encoded(request: wire.RangeRequest, options: CallOptions): Promise<Pieces> {
    const { store, slices, header } = this.#modules;
    const reserving = this.#reserve(request, options, encodedForm);
    if (reserving) await reserving;
    const range = await slices.run(store.encodedRangeSteps(request), options.signal);
    return encodePieces({ ...range, header: header(range.header?.revision) });
  }

  /** The answer piece by piece, as it is asked for; only the last has a header. */
  pieces(request: wire.RangeRequest, options: CallOptions): AsyncGenerator<wire.RangeResponse> {
    return this.#pieces(request, options, (store) => store.rangePieces(request));
  }

  /** The same, each piece an encoded RangeResponse. */
  async *encodedPieces(request: wire.RangeRequest, options: CallOptions): AsyncGenerator<Pieces> {
    for await (const piece of this.#pieces(request, options, (store) => store.encodedRangePieces(request)))
      yield encodePieces(piece);
  }

  async *#pieces<Kv>(
    request: wire.RangeRequest,
    options: CallOptions,
    open: (store: Store) => RangePieces<Kv>,
  ): AsyncGenerator<Collected<Kv>> {
    const { store, slices, header } = this.#modules;
    const { signal, memory } = options;
    const reserving =
      request.sort_target === wire.SortTarget.KEY
        ? reserve(memory, streamBytes)
        : this.#reserve(request, options, decodedForm);
    if (reserving) await reserving;
    const pieces = open(store);
    try {
      for (let turn: "now" | "queued" = "now"; ; turn = "queued") {
        const { done, value } = await slices.next(pieces, { signal, turn });
        yield done ? { ...value, header: header(value.header?.revision) } : value;
        if (done) return;
      }
    } finally {
      pieces.return({ header: undefined, kvs: [], more: false, count: 0 });
    }
  }
}

function encodePieces({ header, kvs, more, count }: EncodedRange): Pieces {
  return [wire.RangeResponse.encode({ header }), ...kvs, wire.RangeResponse.encode({ more, count })];
}

/** One key is read at once, unless its memory must be reserved first. */
function isImmediate(request: wire.RangeRequest, { memory }: CallOptions): boolean {
  return isSmall(request) && !memory?.isTight;
}
