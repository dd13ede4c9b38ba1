/** A KvClient that shows a namespace of another as the whole keyspace. Leases are everybody's; of their keys only those inside are shown. */
import {
  type CallOptions,
  type Init,
  type KvClient,
  KvError,
  type WatchSink,
  type WatchStream,
} from "../../state/kv.ts";
import type * as wire from "../../state/wire/messages.ts";
import { Namespace } from "./namespace.ts";

export class NamespacedKv implements KvClient {
  readonly #namespace: Namespace;
  readonly #kv: KvClient;

  // These calls name no keys.
  readonly compact: KvClient["compact"] = (...call) => this.#kv.compact(...call);
  readonly leaseGrant: KvClient["leaseGrant"] = (...call) => this.#kv.leaseGrant(...call);
  readonly leaseRevoke: KvClient["leaseRevoke"] = (...call) => this.#kv.leaseRevoke(...call);
  readonly leaseKeepAlive: KvClient["leaseKeepAlive"] = (...call) => this.#kv.leaseKeepAlive(...call);
  readonly leaseLeases: KvClient["leaseLeases"] = (...call) => this.#kv.leaseLeases(...call);
  readonly memberList: KvClient["memberList"] = (...call) => this.#kv.memberList(...call);
  readonly status: KvClient["status"] = (...call) => this.#kv.status(...call);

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

  async leaseTimeToLive(
    request: Init<wire.LeaseTimeToLiveRequest>,
    options?: CallOptions,
  ): Promise<wire.LeaseTimeToLiveResponse> {
    const response = await this.#kv.leaseTimeToLive(request, options);
    const keys = response.keys.filter((key) => this.#namespace.holds(key));
    return { ...response, keys: keys.map((key) => this.#namespace.outside(key)) };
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
function changed({ caller, signal, memory }: CallOptions = {}): CallOptions {
  return { ...(caller ? { caller } : {}), ...(signal ? { signal } : {}), ...(memory ? { memory } : {}) };
}
