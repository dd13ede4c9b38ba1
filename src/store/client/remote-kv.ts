/**
 * The KvClient over the network: a worker's way to the servers, and with --etcd-endpoints everyone's way to a real etcd. One
 * multiplexed connection; what may be retried is decided in retry.ts; watches resume by themselves (remote-watch.ts).
 */

import type { Clock, Logger } from "../../base/ports.ts";
import { type Reply, replyWith } from "../../base/reply.ts";
import {
  type AdminClient,
  type AdminRequest,
  type AdminResponse,
  type AdminRpc,
  adminKind,
  adminRpcs,
} from "../state/admin.ts";
import {
  type CallOptions,
  type KvClient,
  KvError,
  type Pieces,
  type WatchSink,
  type WatchStream,
} from "../state/kv.ts";
import { checkRangeStream } from "../state/mvcc/range-stream.ts";
import {
  AuthenticateRequest,
  AuthenticateResponse,
  SnapshotRequest,
  SnapshotResponse,
} from "../state/wire/admin-messages.ts";
import * as wire from "../state/wire/messages.ts";
import type { Codec, Init } from "../state/wire/protobuf.ts";
import { Calls } from "./calls.ts";
import { Connections, type ConnectionsOptions } from "./connections.ts";
import { type Credentials, Login } from "./login.ts";
import { RemoteWatch } from "./remote-watch.ts";
import { type CallKind, txnKind } from "./retry.ts";

export interface RemoteKvOptions extends ConnectionsOptions {
  /**
   * A call that is not answered by then rejects with `kv.timeout`, or `kv.unavailable` if no server could be reached. Calls that
   * may rightly take long (retry.ts) have to be on their way by then.
   */
  readonly requestTimeoutMs: number;
  /** The user of all calls and watches. The client logs in first, and again whenever a server asks for a token or rejects the current one. */
  readonly credentials?: Credentials | { readonly token: string } | undefined;
  /** Replaces `requestTimeoutMs` for a login. */
  readonly loginTimeoutMs?: number;
}

export class RemoteKv implements KvClient, AdminClient {
  readonly #clock: Clock;
  readonly #connections: Connections;
  readonly #watches = new Set<RemoteWatch>();
  readonly #closed = new AbortController();
  readonly #calls: Calls;
  readonly #login: Login | undefined;

  readonly range = this.#rpc("read", "KV/Range", wire.RangeRequest, wire.RangeResponse);
  readonly put = this.#rpc("write", "KV/Put", wire.PutRequest, wire.PutResponse);
  readonly deleteRange = this.#rpc(
    "write",
    "KV/DeleteRange",
    wire.DeleteRangeRequest,
    wire.DeleteRangeResponse,
  );
  readonly compact = this.#rpc("write", "KV/Compact", wire.CompactionRequest, wire.CompactionResponse);
  readonly leaseGrant = this.#rpc(
    "write",
    "Lease/LeaseGrant",
    wire.LeaseGrantRequest,
    wire.LeaseGrantResponse,
  );
  readonly leaseRevoke = this.#rpc(
    "write",
    "Lease/LeaseRevoke",
    wire.LeaseRevokeRequest,
    wire.LeaseRevokeResponse,
  );
  readonly leaseTimeToLive = this.#rpc(
    "read",
    "Lease/LeaseTimeToLive",
    wire.LeaseTimeToLiveRequest,
    wire.LeaseTimeToLiveResponse,
  );
  readonly leaseLeases = this.#rpc(
    "read",
    "Lease/LeaseLeases",
    wire.LeaseLeasesRequest,
    wire.LeaseLeasesResponse,
  );
  readonly memberList = this.#rpc(
    "read",
    "Cluster/MemberList",
    wire.MemberListRequest,
    wire.MemberListResponse,
  );
  readonly status = this.#rpc("read", "Maintenance/Status", wire.StatusRequest, wire.StatusResponse);

  /** Connects at the first call. Throws RemoteKvError for a malformed endpoint. */
  constructor(options: RemoteKvOptions, modules: { clock: Clock; logger: Logger }) {
    this.#clock = modules.clock;
    this.#connections = new Connections(options, modules);
    const shared = { connections: this.#connections, clock: modules.clock, closed: this.#closed.signal };
    const { credentials, loginTimeoutMs = options.requestTimeoutMs } = options;
    if (credentials) {
      const calls = new Calls({ requestTimeoutMs: loginTimeoutMs }, shared);
      this.#login = new Login(async () =>
        "token" in credentials ? credentials.token : authenticate(calls, credentials),
      );
    }
    this.#calls = new Calls(options, { ...shared, login: this.#login });
  }

  /** Logs in now, if there are credentials. Throws KvError. */
  async logIn(): Promise<void> {
    await this.#login?.renew(undefined);
  }

  /** Replaces the servers to connect to. Throws RemoteKvError for a malformed endpoint. */
  setEndpoints(endpoints: readonly string[]): void {
    this.#connections.setEndpoints(endpoints);
  }

  /** The server in use, or the last one that was tried. */
  get serverUrl(): string {
    return this.#connections.url;
  }

  /** Moves watches and later calls to the next server. */
  switchServer(): void {
    this.#connections.abandonCurrent();
  }

  /** True if a connection is open, or one attempt at each endpoint opens one. */
  canConnect(): Promise<boolean> {
    return this.#connections.get().then(
      () => true,
      () => false,
    );
  }

  startRange(request: wire.RangeRequest, options: CallOptions, reply: Reply<Pieces>): void {
    this.#relay("read", "Range", options.raw ?? wire.RangeRequest.encode(request), options, reply);
  }
  startDeleteRange(request: wire.DeleteRangeRequest, options: CallOptions, reply: Reply<Pieces>): void {
    this.#relay(
      "write",
      "DeleteRange",
      options.raw ?? wire.DeleteRangeRequest.encode(request),
      options,
      reply,
    );
  }
  startTxn(request: wire.TxnRequest, options: CallOptions, reply: Reply<Pieces>): void {
    this.#relay(txnKind(request), "Txn", options.raw ?? wire.TxnRequest.encode(request), options, reply);
  }
  /** Replies with the server's bytes as they are. */
  #relay(
    kind: CallKind,
    method: string,
    message: Uint8Array,
    options: CallOptions,
    reply: Reply<Pieces>,
  ): void {
    const response = this.#calls.unary(kind, `/etcdserverpb.KV/${method}`, message, options);
    replyWith(
      reply,
      response.then((bytes) => [bytes]),
    );
  }
  txn(request: Init<wire.TxnRequest>, options?: CallOptions): Promise<wire.TxnResponse> {
    return this.#rpc(txnKind(request), "KV/Txn", wire.TxnRequest, wire.TxnResponse)(request, options);
  }
  /** A stream of one request; may be sent again, since a second keepalive does no harm. */
  leaseKeepAlive(
    request: Init<wire.LeaseKeepAliveRequest>,
    options?: CallOptions,
  ): Promise<wire.LeaseKeepAliveResponse> {
    const [input, output] = [wire.LeaseKeepAliveRequest, wire.LeaseKeepAliveResponse];
    return this.#rpc("read", "Lease/LeaseKeepAlive", input, output)(request, options);
  }

  /** Older etcd servers have no such rpc; there the answer comes in one piece, which is the same answer. */
  async *rangeStream(
    request: Init<wire.RangeRequest>,
    options: CallOptions = {},
  ): AsyncIterable<wire.RangeResponse> {
    // Refused here, so that "unimplemented" below means a server that has no RangeStream.
    checkRangeStream(wire.RangeRequest.create(request));
    const message = options.raw ?? wire.RangeRequest.encode(request);
    try {
      for await (const piece of this.#calls.stream("/etcdserverpb.KV/RangeStream", message, options)) {
        const { range_response } = wire.RangeStreamResponse.decode(piece);
        if (range_response) yield range_response;
      }
      return;
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== "kv.unimplemented") throw error;
    }
    yield await this.range(request, options);
  }

  call<Name extends AdminRpc>(
    name: Name,
    request: AdminRequest<Name>,
    options?: CallOptions,
  ): Promise<AdminResponse<Name>> {
    const row = adminRpcs[name];
    const [input, output] = [row.request, row.response] as unknown as [
      Codec<AdminRequest<Name>>,
      Codec<AdminResponse<Name>>,
    ];
    const given = request as Init<AdminRequest<Name>>;
    return this.#rpc(adminKind(name), `${row.service}/${name}`, input, output)(given, options);
  }

  async *snapshot(options: CallOptions = {}): AsyncIterable<SnapshotResponse> {
    const message = options.raw ?? SnapshotRequest.encode({});
    for await (const piece of this.#calls.stream("/etcdserverpb.Maintenance/Snapshot", message, options)) {
      yield SnapshotResponse.decode(piece);
    }
  }

  openWatch(sink: WatchSink, options: Pick<CallOptions, "caller"> = {}): WatchStream {
    const watch = new RemoteWatch(
      { sink, caller: options.caller, onEnd: () => this.#watches.delete(watch) },
      { connections: this.#connections, clock: this.#clock, login: this.#login },
    );
    this.#watches.add(watch);
    return watch;
  }

  /** Ends every watch with `closed(null)`, rejects calls in progress with `kv.stopped`, closes the connection. */
  close(): void {
    this.#closed.abort();
    for (const watch of [...this.#watches]) watch.stop();
    this.#connections.close();
  }

  #rpc<Request, Response>(kind: CallKind, method: string, input: Codec<Request>, output: Codec<Response>) {
    return async (request: Init<Request>, options: CallOptions = {}): Promise<Response> => {
      const message = options.raw ?? input.encode(request);
      return output.decode(await this.#calls.unary(kind, `/etcdserverpb.${method}`, message, options));
    };
  }
}

/** Sent as a read, because a second token does no harm. */
async function authenticate(calls: Calls, credentials: Credentials): Promise<string> {
  const request = AuthenticateRequest.encode(credentials);
  const response = await calls.unary("read", "/etcdserverpb.Auth/Authenticate", request, {});
  return AuthenticateResponse.decode(response).token;
}
