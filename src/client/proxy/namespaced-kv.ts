/** A KvClient that shows a namespace of another as the whole keyspace. Leases are everybody's; of their keys only those inside are shown. */
import {
  type CallOptions,
  type Init,
  type KvClient,
  KvError,
  type WatchSink,
  type WatchStream,
} from "../../store/kv.ts";
import type * as wire from "../../store/wire/messages.ts";
import { Namespace } from "./namespace.ts";

type Options = CallOptions | undefined;

export class NamespacedKv implements KvClient {
  readonly #namespace: Namespace;
  readonly #kv: KvClient;

  constructor(options: { readonly prefix: string }, modules: { readonly kv: KvClient }) {
    this.#namespace = new Namespace(options.prefix);
    this.#kv = modules.kv;
  }

  async range(request: Init<wire.RangeRequest>, options?: CallOptions): Promise<wire.RangeResponse> {
    return this.#ranged(await this.#kv.range(this.#asked(request), changed(options)));
  }

  async *rangeStream(
    request: Init<wire.RangeRequest>,
    options?: CallOptions,
  ): AsyncIterable<wire.RangeResponse> {
    for await (const piece of this.#kv.rangeStream(this.#asked(request), changed(options)))
      yield this.#ranged(piece);
  }

  async put(request: Init<wire.PutRequest>, options?: CallOptions): Promise<wire.PutResponse> {
    const response = await this.#kv.put(this.#asked(request), changed(options));
    return { ...response, prev_kv: this.#namespace.pair(response.prev_kv) };
  }

  async deleteRange(
    request: Init<wire.DeleteRangeRequest>,
    options?: CallOptions,
  ): Promise<wire.DeleteRangeResponse> {
    const response = await this.#kv.deleteRange(this.#asked(request), changed(options));
    return { ...response, prev_kvs: this.#namespace.pairs(response.prev_kvs) };
  }

  async txn(request: Init<wire.TxnRequest>, options?: CallOptions): Promise<wire.TxnResponse> {
    assertKeys(request);
    return this.#namespace.txnResponse(await this.#kv.txn(this.#namespace.txn(request), changed(options)));
  }

  compact(request: Init<wire.CompactionRequest>, options?: CallOptions): Promise<wire.CompactionResponse> {
    return this.#kv.compact(request, options);
  }

  leaseGrant(request: Init<wire.LeaseGrantRequest>, options?: CallOptions): Promise<wire.LeaseGrantResponse> {
    return this.#kv.leaseGrant(request, options);
  }

  leaseRevoke(
    request: Init<wire.LeaseRevokeRequest>,
    options?: CallOptions,
  ): Promise<wire.LeaseRevokeResponse> {
    return this.#kv.leaseRevoke(request, options);
  }

  leaseKeepAlive(
    request: Init<wire.LeaseKeepAliveRequest>,
    options: Options,
  ): Promise<wire.LeaseKeepAliveResponse> {
    return this.#kv.leaseKeepAlive(request, options);
  }

  async leaseTimeToLive(
    request: Init<wire.LeaseTimeToLiveRequest>,
    options?: CallOptions,
  ): Promise<wire.LeaseTimeToLiveResponse> {
    const response = await this.#kv.leaseTimeToLive(request, options);
    const keys = response.keys.filter((key) => this.#namespace.holds(key));
    return { ...response, keys: keys.map((key) => this.#namespace.outside(key)) };
  }

  leaseLeases(
    request: Init<wire.LeaseLeasesRequest>,
    options?: CallOptions,
  ): Promise<wire.LeaseLeasesResponse> {
    return this.#kv.leaseLeases(request, options);
  }

  memberList(request: Init<wire.MemberListRequest>, options?: CallOptions): Promise<wire.MemberListResponse> {
    return this.#kv.memberList(request, options);
  }

  status(request: Init<wire.StatusRequest>, options?: CallOptions): Promise<wire.StatusResponse> {
    return this.#kv.status(request, options);
  }

  openWatch(sink: WatchSink, options?: Pick<CallOptions, "caller">): WatchStream {
    const stream = this.#kv.openWatch(
      {
        deliver: (response) => sink.deliver(this.#namespace.watchResponse(response)),
        closed: (error) => sink.closed(error),
      },
      options,
    );
    return {
      create: (request) => stream.create(this.#namespace.keys(request)),
      cancel: (watchId) => stream.cancel(watchId),
      requestProgress: () => stream.requestProgress(),
      resume: () => stream.resume(),
      close: () => stream.close(),
    };
  }

  /** With a prefix an empty key would be one. */
  #asked<Request extends { readonly key?: Uint8Array | undefined }>(request: Request): Request {
    assertKey(request);
    return this.#namespace.keys(request);
  }

  #ranged(response: wire.RangeResponse): wire.RangeResponse {
    return { ...response, kvs: this.#namespace.pairs(response.kvs) };
  }
}

function assertKey(request: { readonly key?: Uint8Array | undefined } | undefined): void {
  if (request && !request.key?.length) throw new KvError("kv.empty-key");
}

function assertKeys({ success = [], failure = [] }: Init<wire.TxnRequest>): void {
  for (const { request_range, request_put, request_delete_range, request_txn } of [...success, ...failure]) {
    for (const request of [request_range, request_put, request_delete_range]) assertKey(request);
    if (request_txn) assertKeys(request_txn);
  }
}

/** The bytes that came are those of another request. */
function changed(options: Options): CallOptions {
  const { caller, signal, memory } = options ?? {};
  return { ...(caller ? { caller } : {}), ...(signal ? { signal } : {}), ...(memory ? { memory } : {}) };
}
