/** Ranges and read-only txns: checked, held for a read barrier if they are linearizable, authorized, and read (reads.ts). */
import { promised, type Reply } from "../../../base/reply.ts";
import type { Access } from "../../state/auth/access.ts";
import { checkRange, isSerializable } from "../../state/check.ts";
import { KvError } from "../../state/errors.ts";
import type { CallOptions, KvReply, Pieces } from "../../state/kv.ts";
import { checkRangeStream } from "../../state/mvcc/range-stream.ts";
import type { RangeForm } from "../../state/store.ts";
import * as wire from "../../state/wire/messages.ts";
import type { Init } from "../../state/wire/protobuf.ts";
import type { ReadBarriers } from "../replication/read-barriers.ts";
import { Reads, type ReadsModules } from "./reads.ts";
import { WaitingRead } from "./waiting-read.ts";

export interface ClientReadsModules extends ReadsModules {
  readonly barriers: ReadBarriers;
  /** While the store is being replaced by a received snapshot: when it can be read again. */
  readonly installing: () => Promise<void> | null;
  readonly isJoining: () => boolean;
  readonly isLearner: () => boolean;
  readonly counts: { ranges: number; readTxns: number };
}

export class ClientReads {
  readonly #modules: ClientReadsModules;
  readonly #reads: Reads;

  constructor(modules: ClientReadsModules) {
    this.#modules = modules;
    this.#reads = new Reads(modules);
  }

  range(init: Init<wire.RangeRequest>, options: CallOptions = {}): Promise<wire.RangeResponse> {
    return promised((reply) =>
      this.#range(
        options.raw ? (init as wire.RangeRequest) : wire.RangeRequest.create(init),
        options,
        reply,
        this.#readDecoded,
      ),
    );
  }

  startRange(request: wire.RangeRequest, options: CallOptions, reply: KvReply<wire.RangeResponse>): void {
    this.#range(request, options, reply, this.#readInPieces);
  }

  #range<Response>(
    request: wire.RangeRequest,
    options: CallOptions,
    reply: Reply<Response>,
    read: (request: wire.RangeRequest, options: CallOptions, reply: Reply<Response>) => void,
  ): void {
    checkRange(request);
    this.#modules.counts.ranges++;
    const waiting = new WaitingRead(request, options, reply, read, this.#modules.installing);
    if (this.#needsBarrier(request.serializable, options))
      this.#modules.barriers.wait(waiting, options.signal);
    else waiting.resolve();
  }

  readonly #readDecoded: Reads["range"] = (request, options, reply) => {
    this.#access.range(request, options.caller);
    this.#reads.range(request, options, reply);
  };

  readonly #readInPieces: Reads["rangeInPieces"] = (request, options, reply) => {
    this.#access.range(request, options.caller);
    this.#reads.rangeInPieces(request, options, reply);
  };

  async *rangeStream(
    init: Init<wire.RangeRequest>,
    options: CallOptions = {},
  ): AsyncIterable<wire.RangeResponse> {
    const request = wire.RangeRequest.create(init);
    await this.#admitStream(request, options);
    yield* this.#reads.pieces(request, options);
  }

  async *encodedRangeStream(request: wire.RangeRequest, options: CallOptions): AsyncIterable<Pieces> {
    await this.#admitStream(request, options);
    yield* this.#reads.encodedPieces(request, options);
  }

  async #admitStream(request: wire.RangeRequest, options: CallOptions): Promise<void> {
    checkRange(request);
    checkRangeStream(request);
    this.#modules.counts.ranges++;
    await this.readable(request.serializable, options);
    this.#access.range(request, options.caller);
  }

  async txn(request: wire.TxnRequest, options: CallOptions, form: RangeForm): Promise<wire.TxnResponse> {
    await this.readable(isSerializable(request), options);
    this.#access.txn(request, options.caller);
    const response = await this.#reads.txn(request, options, form);
    this.#modules.counts.readTxns++;
    this.#modules.counts.ranges += response.responses.length;
    response.header = this.#modules.header(response.header?.revision);
    return response;
  }

  /** Resolves when local state may serve a read; null if it may now. Throws KvError. */
  readable(serializable: boolean, options: CallOptions): Promise<unknown> | null {
    const { barriers, installing } = this.#modules;
    return this.#needsBarrier(serializable, options)
      ? promised<void>((reply) => barriers.wait(reply, options.signal)).then(installing)
      : installing();
  }

  #needsBarrier(serializable: boolean, { caller }: CallOptions): boolean {
    const { isJoining, isLearner } = this.#modules;
    if (!serializable && caller !== undefined && isLearner()) throw new KvError("kv.learner-unsupported");
    return !serializable || isJoining();
  }

  get #access(): Access {
    return this.#modules.store.auth.access;
  }
}
