/**
 * The key-value store as this server offers it: KvClient over the raft shell and the store. Writes are checked, proposed
 * and answered when their entry is applied here; linearizable reads wait for a read round; what only the leader's clock
 * can answer (lease renewal) goes to the leader.
 */

import { clusterVersion } from "../../api/ops/version.ts";
import type { CancelSignal } from "../../base/cancel.ts";
import type { ClusterId, LeaseId, MemberId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { promised, type Reply, replyWith, startAfter } from "../../base/reply.ts";
import type { Steps } from "../../base/steps.ts";
import type { Access } from "../../store/auth/access.ts";
import {
  checkDeleteRange,
  checkLeaseGrant,
  checkPut,
  checkRange,
  checkTxn,
  isReadOnly,
  isSerializable,
} from "../../store/check.ts";
import type { CommandKind } from "../../store/command.ts";
import { leaseGrantCostBytes, putCost, txnCost } from "../../store/cost.ts";
import { KvError } from "../../store/errors.ts";
import type { CallOptions, KvClient, KvReply, Pieces, WatchSink, WatchStream } from "../../store/kv.ts";
import { compareCostSteps } from "../../store/mvcc/compare-cost.ts";
import type { KeyIndex } from "../../store/mvcc/key-index.ts";
import { previousSizeSteps, returnsKeys, txnSizeSteps } from "../../store/mvcc/range-size.ts";
import { checkRangeStream } from "../../store/mvcc/range-stream.ts";
import type { Store } from "../../store/store.ts";
import { deletionPieces, hasManyPairs, hasManyPrevious, txnPieces } from "../../store/wire/answer-pieces.ts";
import * as wire from "../../store/wire/messages.ts";
import type { Codec, Init } from "../../store/wire/protobuf.ts";
import { permitted } from "../auth/permitted.ts";
import { watchPermit } from "../auth/watch-permit.ts";
import type { Feature } from "../features.ts";
import { LeaderAnswers } from "../forward/leader-answers.ts";
import { LeaderCalls } from "../forward/leader-calls.ts";
import type { LeaderMethod } from "../forward/peer-calls.ts";
import { LeaseRenewals } from "../lease/lease-renewals.ts";
import { statusErrors } from "../maintenance/status-errors.ts";
import type { PendingProposals } from "../replication/pending.ts";
import { Proposals, type ProposalsModules } from "../replication/proposals.ts";
import type { RaftShell } from "../replication/raft-shell.ts";
import { ReadBarriers } from "../replication/read-barriers.ts";
import type { IndexLimit } from "./index-limit.ts";
import type { Quota } from "./quota.ts";
import { Reads } from "./reads.ts";
import { reserve, reserveShortfall, reserveSteps } from "./response-memory.ts";
import type { Slices } from "./slices.ts";
import { WaitingRead } from "./waiting-read.ts";
import type { WatchPump } from "./watch-pump.ts";

export interface MemberOptions {
  /** The etcd version that Status tells. */
  readonly etcdVersion: string;
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
  readonly txnOperationsMax: number;
  readonly requestBytesMax: number;
  readonly timeoutMs: number;
}

export interface MemberModules {
  readonly store: Store;
  readonly shell: RaftShell;
  readonly pending: PendingProposals;
  readonly watches: WatchPump;
  /** Where wide reads are done bit by bit. */
  readonly slices: Slices;
  /** Asks another member; see peer-calls.ts. */
  readonly call: (
    to: MemberId,
    method: string,
    payload: Uint8Array,
    signal: CancelSignal,
  ) => Promise<Uint8Array>;
  /** A lease was renewed or granted: its deadline moved. */
  readonly leasesChanged: () => void;
  /** Resolves when these leases may be renewed at once (lease-checkpoints.ts). */
  readonly beforeRenewal: (ids: readonly LeaseId[]) => Promise<void>;
  readonly timeoutError: () => KvError;
  /** While the store is being replaced by a received snapshot: when it can be read again. */
  readonly installing: () => Promise<void> | null;
  /** While this member has come to a running cluster and its own state is not worth reading yet. */
  readonly isJoining: () => boolean;
  /** Whether this member answers clients only what a learner does (membership.ts). */
  readonly isLearner: () => boolean;
  readonly admitLarge: ProposalsModules["admitLarge"];
  /** Whether all other members have confirmed the feature. */
  readonly allSupport: (feature: Feature) => Promise<boolean>;
  readonly quota: Quota;
  readonly indexLimit?: IndexLimit | undefined;
  readonly clock: Clock;
}

/** One lease ID or key in a list, decoded and encoded. */
const listedBytes = 200;

export class Member implements Required<KvClient> {
  readonly #options: MemberOptions;
  readonly #modules: MemberModules;
  readonly #barriers: ReadBarriers;
  readonly #leaderCalls: LeaderCalls;
  readonly #renewals: LeaseRenewals;
  /** Commands of clients and of this member itself. */
  readonly proposals: Proposals;
  /** What this member answers others while it leads. */
  readonly leaderAnswers: LeaderAnswers;
  readonly #reads: Reads;
  /**
   * For the metrics: ranges asked for, txns that only read and the operations in them, events handed to watchers.
   */
  readonly counts = { ranges: 0, readTxns: 0, events: 0 };
  #lastTerm = { number: 0, bigint: 0n };
  #closed = false;

  constructor(options: MemberOptions, modules: MemberModules) {
    this.#options = options;
    this.#modules = modules;
    this.#barriers = new ReadBarriers(options, { ...modules, queue: modules.shell });
    const barrier = (signal?: CancelSignal): Promise<void> => this.barrier(signal);
    this.proposals = new Proposals(options, { ...modules, barrier });
    this.leaderAnswers = new LeaderAnswers({ ...modules, barrier: () => this.barrier() });
    this.#leaderCalls = new LeaderCalls(options, {
      ...modules,
      answer: (method, body) => this.leaderAnswers.answer(method, body),
    });
    this.#renewals = new LeaseRenewals({ ask: (body) => this.#askLeader("lease-renewals", body, undefined) });
    this.#reads = new Reads({
      store: modules.store,
      slices: modules.slices,
      header: (revision) => this.header(revision),
    });
  }

  range(init: Init<wire.RangeRequest>, options: CallOptions = {}): Promise<wire.RangeResponse> {
    return promised((reply) =>
      this.#range(wholeRequest(wire.RangeRequest, init, options), options, reply, this.#readDecoded),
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
    this.counts.ranges++;
    const waiting = new WaitingRead(request, options, reply, read, this.#modules.installing);
    if (this.#needsBarrier(request.serializable, options)) this.#barriers.wait(waiting, options.signal);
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

  put(init: Init<wire.PutRequest>, options: CallOptions = {}): Promise<wire.PutResponse> {
    return promised((reply) => this.startPut(wholeRequest(wire.PutRequest, init, options), options, reply));
  }

  startPut(request: wire.PutRequest, options: CallOptions, reply: Reply<wire.PutResponse>): void {
    checkPut(request);
    if (this.#isOverQuota(putCost(request), reply)) return;
    this.#modules.indexLimit?.checkPut(request.key, options.caller === undefined);
    if (!request.prev_kv) this.#start("put", wire.PutRequest, request, options, reply);
    else {
      const size = previousSizeSteps(this.#index, request.key);
      replyWith(reply, this.#propose("put", wire.PutRequest, request, options, size));
    }
  }

  async deleteRange(
    init: Init<wire.DeleteRangeRequest>,
    options: CallOptions = {},
  ): Promise<wire.DeleteRangeResponse> {
    const request = wire.DeleteRangeRequest.create(init);
    checkDeleteRange(request);
    const size = request.prev_kv ? previousSizeSteps(this.#index, request.key, request.range_end) : null;
    return this.#propose("delete-range", wire.DeleteRangeRequest, request, options, size);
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
    const response = await this.txn(request, options);
    return hasManyPairs(response) ? this.#modules.slices.run(txnPieces(response), options.signal) : response;
  }

  #txn(request: wire.TxnRequest, options: CallOptions, reply: Reply<wire.TxnResponse>): void {
    checkTxn(request, this.#options);
    if (this.#isOverQuota(txnCost(request), reply)) return;
    if (isReadOnly(request)) {
      replyWith(reply, this.#readTxn(request, options));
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
    return reserveShortfall(await this.#propose("txn", wire.TxnRequest, request, options, size), options);
  }

  /** If so, the reply is rejected once the alarm is raised. */
  #isOverQuota(bytes: number, reply: Reply<never>): boolean {
    const full = this.#modules.quota.check(bytes);
    if (full) replyWith(reply, full);
    return full !== undefined;
  }

  /**
   * For the agent's own small writes that must succeed in a full store. Null if a member is older or has not confirmed support, unless
   * the caller knows that all are upgraded.
   */
  async txnOverQuota(init: Init<wire.TxnRequest>, areUpgraded: boolean): Promise<wire.TxnResponse | null> {
    if (!areUpgraded && !(await this.#modules.allSupport("txn-over-quota"))) return null;
    return this.proposals.propose("txn-over-quota", wire.TxnRequest.decode(wire.TxnRequest.encode(init)));
  }

  async #readTxn(request: wire.TxnRequest, options: CallOptions): Promise<wire.TxnResponse> {
    await this.readable(isSerializable(request), options);
    this.#access.txn(request, options.caller);
    const response = await this.#reads.txn(request, options);
    this.counts.readTxns++;
    this.counts.ranges += response.responses.length;
    return this.#withHeader(response);
  }

  async compact(
    init: Init<wire.CompactionRequest>,
    options: CallOptions = {},
  ): Promise<wire.CompactionResponse> {
    const request = wire.CompactionRequest.create(init);
    const { store, watches } = this.#modules;
    const response = await this.#propose<wire.CompactionRequest, wire.CompactionResponse>(
      "compact",
      wire.CompactionRequest,
      request,
      options,
    );
    if (request.physical)
      await watches.until(() => store.compactionFinished >= request.revision, options.signal);
    return response;
  }

  async leaseGrant(
    init: Init<wire.LeaseGrantRequest>,
    options: CallOptions = {},
  ): Promise<wire.LeaseGrantResponse> {
    const request = wire.LeaseGrantRequest.create(init);
    checkLeaseGrant(request);
    const full = this.#modules.quota.check(leaseGrantCostBytes);
    if (full) await full;
    this.#modules.indexLimit?.checkLeaseGrant(options.caller === undefined);
    return this.#propose("lease-grant", wire.LeaseGrantRequest, request, options);
  }

  async leaseRevoke(
    init: Init<wire.LeaseRevokeRequest>,
    options: CallOptions = {},
  ): Promise<wire.LeaseRevokeResponse> {
    return this.#propose(
      "lease-revoke",
      wire.LeaseRevokeRequest,
      wire.LeaseRevokeRequest.create(init),
      options,
    );
  }

  async leaseKeepAlive(
    init: Init<wire.LeaseKeepAliveRequest>,
    options: CallOptions = {},
  ): Promise<wire.LeaseKeepAliveResponse> {
    const ID = init.ID ?? 0n;
    await this.#permitted(() => this.#access.leaseWrite(ID, options.caller), options);
    const TTL = await this.#renewals.renew(ID);
    if (options.signal?.aborted) throw new KvError("kv.canceled");
    return this.#withHeader({ header: undefined, ID, TTL });
  }

  async leaseTimeToLive(
    init: Init<wire.LeaseTimeToLiveRequest>,
    options: CallOptions = {},
  ): Promise<wire.LeaseTimeToLiveResponse> {
    const { caller } = options;
    // Who does not ask for the keys learns nothing of them.
    const judge = (): void =>
      init.keys ? this.#access.leaseRead(init.ID ?? 0n, caller) : this.#access.identified(caller);
    await this.#permitted(judge, options);
    const body = wire.LeaseTimeToLiveRequest.encode(init);
    const answer = await this.#askLeader("lease-time-to-live", body, options.signal);
    const response = wire.LeaseTimeToLiveResponse.decode(answer);
    // The leader may know of others than this member.
    this.#access.readEach(response.keys, caller);
    return this.#withHeader(response);
  }

  async leaseLeases(
    init: Init<wire.LeaseLeasesRequest>,
    options: CallOptions = {},
  ): Promise<wire.LeaseLeasesResponse> {
    await this.#permitted(() => this.#access.leases(options.caller), options);
    const reserving = reserve(options.memory, this.#modules.store.leases.table.size * listedBytes);
    if (reserving) await reserving;
    const answer = await this.#askLeader(
      "lease-leases",
      wire.LeaseLeasesRequest.encode(init),
      options.signal,
    );
    return this.#withHeader(wire.LeaseLeasesResponse.decode(answer));
  }

  async memberList(
    init: Init<wire.MemberListRequest>,
    options: CallOptions = {},
  ): Promise<wire.MemberListResponse> {
    if (init.linearizable) await this.barrier(options.signal);
    await this.#permitted(() => this.#access.identified(options.caller), options);
    await this.#modules.installing();
    // Of the cluster service no answer carries a revision (etcd.md 3, response header rule).
    const header = { ...this.header(undefined), revision: 0 };
    return wire.MemberListResponse.create({ header, members: [...this.#modules.store.members.list()] });
  }

  async status(_init: Init<wire.StatusRequest>, { caller }: CallOptions = {}): Promise<wire.StatusResponse> {
    this.#access.identified(caller);
    const { shell, store, quota } = this.#modules;
    return this.#withHeader(
      wire.StatusResponse.create({
        version: this.#options.etcdVersion,
        dbSize: store.bytesTotal,
        dbSizeInUse: store.bytesInUse,
        dbSizeQuota: Number.isFinite(quota.bytesMax) ? quota.bytesMax : 0,
        leader: shell.leader ?? 0n,
        raftIndex: shell.lastIndex,
        raftTerm: shell.term,
        raftAppliedIndex: store.appliedIndex,
        errors: statusErrors(shell.leader !== null, store.alarms.list()),
        isLearner: store.members.get(this.#options.memberId)?.isLearner === true,
        storageVersion: clusterVersion,
        downgradeInfo: wire.DowngradeInfo.create({}),
      }),
    );
  }

  async *rangeStream(
    init: Init<wire.RangeRequest>,
    options: CallOptions = {},
  ): AsyncIterable<wire.RangeResponse> {
    const request = wire.RangeRequest.create(init);
    checkRange(request);
    checkRangeStream(request);
    this.counts.ranges++;
    await this.readable(request.serializable, options);
    this.#access.range(request, options.caller);
    yield* this.#reads.pieces(request, options);
  }

  openWatch(sink: WatchSink, { caller }: Pick<CallOptions, "caller"> = {}): WatchStream {
    const { store } = this.#modules;
    const permit = caller === undefined ? undefined : watchPermit(store.auth, caller);
    const stream = store.openWatch(
      {
        deliver: (response, events) => {
          this.counts.events += response.events.length;
          // The store has said how far this goes; a cancel by compaction says nothing.
          const revision = response.header?.revision ?? 0;
          response.header = { ...this.header(undefined), revision };
          return sink.deliver(response, events);
        },
        closed: (error) => sink.closed(error),
      },
      permit,
    );
    return this.#modules.watches.track(stream, sink);
  }

  get #index(): KeyIndex {
    return this.#modules.store.keyspace.index;
  }

  get #access(): Access {
    return this.#modules.store.auth.access;
  }

  /** Until local state may answer: any that is whole, or all that was acknowledged before. Null: at once. Throws KvError. */
  readable(serializable: boolean, options: CallOptions): Promise<unknown> | null {
    const { installing } = this.#modules;
    return this.#needsBarrier(serializable, options)
      ? this.barrier(options.signal).then(installing)
      : installing();
  }

  #needsBarrier(serializable: boolean, { caller }: CallOptions): boolean {
    const { isJoining, isLearner } = this.#modules;
    if (!serializable && caller !== undefined && isLearner()) throw new KvError("kv.learner-unsupported");
    return !serializable || isJoining();
  }

  /** A refusal counts once this member has all that was acknowledged before (auth/permitted.ts). */
  async #permitted(check: () => void, { signal }: CallOptions): Promise<void> {
    await permitted(check, () => this.barrier(signal));
  }

  /** Resolves once everything acknowledged before the call is applied here; `kv.timeout` when that cannot be had. */
  barrier(signal?: CancelSignal): Promise<void> {
    return promised((reply) => this.#barriers.wait(reply, signal));
  }

  /** Read barriers that had no answer in time. */
  get readsTimedOut(): number {
    return this.#barriers.timedOut;
  }

  close(): void {
    this.#closed = true;
    this.proposals.close();
    this.#barriers.close();
  }

  /** What only the leader answers, here or there (leader-calls.ts). */
  #askLeader(method: LeaderMethod, body: Uint8Array, signal: CancelSignal | undefined): Promise<Uint8Array> {
    if (this.#closed) return Promise.reject(new KvError("kv.stopped"));
    return this.#leaderCalls.ask(method, body, signal);
  }

  #propose<Request extends object, Response extends { header: wire.ResponseHeader | undefined }>(
    kind: CommandKind,
    codec: Codec<Request>,
    request: Request,
    options: CallOptions,
    responseSize: Steps<number> | null = null,
  ): Promise<Response> {
    const reserving = responseSize && reserveSteps(responseSize, options, this.#modules.slices);
    if (reserving) return reserving.then(() => this.#propose(kind, codec, request, options));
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
    this.proposals.proposeAs(kind, request, body, options, reply);
  }

  /** The header of an answer computed at `revision`, or now (etcd.md 3, response header rule). */
  header(revision: number | undefined): wire.ResponseHeader {
    return {
      cluster_id: this.#options.clusterId,
      member_id: this.#options.memberId,
      revision: revision || this.#modules.store.revision,
      raft_term: this.#term,
    };
  }

  /** Completes the header of a command's response, in which the store has set only the revision. */
  completeHeader({ header }: { header?: wire.ResponseHeader | undefined }): void {
    if (header === undefined) return;
    header.cluster_id = this.#options.clusterId;
    header.member_id = this.#options.memberId;
    header.raft_term = this.#term;
  }

  /** Converted once per term, since every response carries it. */
  get #term(): bigint {
    const { term } = this.#modules.shell;
    if (this.#lastTerm.number !== term) this.#lastTerm = { number: term, bigint: BigInt(term) };
    return this.#lastTerm.bigint;
  }

  #withHeader<Response extends { header: wire.ResponseHeader | undefined }>(response: Response): Response {
    response.header = this.header(response.header?.revision);
    return response;
  }
}

/** With all its fields. One that came with its encoding was decoded from it, and has them. */
function wholeRequest<Request extends object>(
  codec: Codec<Request>,
  init: Init<Request>,
  options: CallOptions,
): Request {
  return options.raw ? (init as Request) : codec.create(init);
}
