/** Puts, deletes and txns: checked, compared with the quota and the memory limits, and proposed. */
import { promised, type Reply, replyWith, startAfter } from "../../../base/reply.ts";
import type { Steps } from "../../../base/steps.ts";
import type { CheckOptions } from "../../state/check.ts";
import { checkDeleteRange, checkPut, checkTxn, isReadOnly } from "../../state/check.ts";
import type { CommandKind } from "../../state/command.ts";
import { putCost, txnCost } from "../../state/cost.ts";
import type { CallOptions, KvReply, Pieces } from "../../state/kv.ts";
import { compareCostSteps } from "../../state/mvcc/compare-cost.ts";
import type { KeyIndex } from "../../state/mvcc/key-index.ts";
import { previousSizeSteps, returnsKeys, txnSizeSteps } from "../../state/mvcc/range-size.ts";
import type { RangeForm, Store } from "../../state/store.ts";
import { deletionPieces, hasManyPairs, hasManyPrevious, txnPieces } from "../../state/wire/answer-pieces.ts";
import * as wire from "../../state/wire/messages.ts";
import type { Codec, Init } from "../../state/wire/protobuf.ts";
import type { Proposals } from "../replication/proposals.ts";
import type { IndexLimit } from "./index-limit.ts";
import type { Quota } from "./quota.ts";
import { reserveShortfall, reserveSteps } from "./response-memory.ts";
import type { Slices } from "./slices.ts";

export interface WritesModules {
  readonly store: Store;
  readonly proposals: Proposals;
  readonly slices: Slices;
  readonly quota: Quota;
  readonly indexLimit?: IndexLimit | undefined;
  /** Serves a txn that cannot write. */
  readonly readTxn: (
    request: wire.TxnRequest,
    options: CallOptions,
    form: RangeForm,
  ) => Promise<wire.TxnResponse>;
}

export class Writes {
  readonly #options: CheckOptions;
  readonly #modules: WritesModules;

  constructor(options: CheckOptions, modules: WritesModules) {
    this.#options = options;
    this.#modules = modules;
  }

  put(init: Init<wire.PutRequest>, options: CallOptions = {}): Promise<wire.PutResponse> {
    return promised((reply) =>
      this.startPut(options.raw ? (init as wire.PutRequest) : wire.PutRequest.create(init), options, reply),
    );
  }

  startPut(request: wire.PutRequest, options: CallOptions, reply: Reply<wire.PutResponse>): void {
    checkPut(request);
    if (this.#isOverQuota(putCost(request), reply)) return;
    this.#modules.indexLimit?.checkPut(request, options.caller === undefined);
    if (!request.prev_kv) this.#start("put", wire.PutRequest, request, options, reply);
    else {
      const size = previousSizeSteps(this.#index, request.key);
      replyWith(reply, this.propose("put", wire.PutRequest, request, options, size));
    }
  }

  async deleteRange(
    init: Init<wire.DeleteRangeRequest>,
    options: CallOptions = {},
  ): Promise<wire.DeleteRangeResponse> {
    const request = wire.DeleteRangeRequest.create(init);
    checkDeleteRange(request);
    const size = request.prev_kv ? previousSizeSteps(this.#index, request.key, request.range_end) : null;
    return this.propose("delete-range", wire.DeleteRangeRequest, request, options, size);
  }

  startDeleteRange(
    request: wire.DeleteRangeRequest,
    options: CallOptions,
    reply: KvReply<wire.DeleteRangeResponse>,
  ): void {
    const encoded = (response: wire.DeleteRangeResponse): Promise<Pieces> | wire.DeleteRangeResponse =>
      hasManyPrevious(response)
        ? this.#modules.slices.run(deletionPieces(response), options.signal)
        : response;
    replyWith(reply, this.deleteRange(request, options).then<Pieces | wire.DeleteRangeResponse>(encoded));
  }

  txn(init: Init<wire.TxnRequest>, options: CallOptions = {}): Promise<wire.TxnResponse> {
    return promised((reply) => {
      const raw = options.raw ?? wire.TxnRequest.encode(init);
      if (options.raw) this.#txn(init as wire.TxnRequest, options, reply);
      else this.#txn(wire.TxnRequest.decode(raw), { ...options, raw }, reply);
    });
  }

  startTxn(request: wire.TxnRequest, options: CallOptions, reply: KvReply<wire.TxnResponse>): void {
    if (returnsKeys(request)) replyWith(reply, this.#txnInPieces(request, options));
    else this.#txn(request, options, reply);
  }

  async #txnInPieces(request: wire.TxnRequest, options: CallOptions): Promise<wire.TxnResponse | Pieces> {
    const response = await promised<wire.TxnResponse>((reply) =>
      this.#txn(request, options, reply, "encoded"),
    );
    return hasManyPairs(response) ? this.#modules.slices.run(txnPieces(response), options.signal) : response;
  }

  #txn(
    request: wire.TxnRequest,
    options: CallOptions,
    reply: Reply<wire.TxnResponse>,
    form: RangeForm = "decoded",
  ): void {
    checkTxn(request, this.#options);
    if (this.#isOverQuota(txnCost(request), reply)) return;
    if (isReadOnly(request)) {
      replyWith(reply, this.#modules.readTxn(request, options, form));
      return;
    }
    this.#modules.indexLimit?.checkTxn(request, options.caller === undefined);
    const cost = options.caller && compareCostSteps(this.#index, request);
    if (!cost) this.#writeTxn(request, options, reply);
    else
      startAfter(this.#modules.slices.run(cost, options.signal), reply, () =>
        this.#writeTxn(request, options, reply),
      );
  }

  #writeTxn(request: wire.TxnRequest, options: CallOptions, reply: Reply<wire.TxnResponse>): void {
    if (returnsKeys(request)) replyWith(reply, this.#writeReadingTxn(request, options));
    else this.#start("txn", wire.TxnRequest, request, options, reply);
  }

  async #writeReadingTxn(request: wire.TxnRequest, options: CallOptions): Promise<wire.TxnResponse> {
    const size = txnSizeSteps(this.#index, request);
    return reserveShortfall(await this.propose("txn", wire.TxnRequest, request, options, size), options);
  }

  /** If so, the reply is rejected once the alarm is raised. */
  #isOverQuota(bytes: number, reply: Reply<never>): boolean {
    const full = this.#modules.quota.check(bytes);
    if (full) replyWith(reply, full);
    return full !== undefined;
  }

  /** `responseSize` is reserved in the client's memory first. */
  propose<Request extends object, Response extends { header: wire.ResponseHeader | undefined }>(
    kind: CommandKind,
    codec: Codec<Request>,
    request: Request,
    options: CallOptions,
    responseSize: Steps<number> | null = null,
  ): Promise<Response> {
    const reserving = responseSize && reserveSteps(responseSize, options, this.#modules.slices);
    if (reserving) return reserving.then(() => this.propose(kind, codec, request, options));
    return promised((reply) => this.#start(kind, codec, request, options, reply));
  }

  #start<Request extends object, Response>(
    kind: CommandKind,
    codec: Codec<Request>,
    request: Request,
    options: CallOptions,
    reply: Reply<Response>,
  ): void {
    const body = options.raw ?? codec.encode(request as Init<Request>);
    this.#modules.proposals.proposeAs(kind, request, body, options, reply);
  }

  get #index(): KeyIndex {
    return this.#modules.store.keyspace.index;
  }
}
