/**
 * The key-value store as this server offers it: KvClient over the raft shell and the store. Keys are read in client-reads.ts
 * and written in writes.ts. Calls that need the leader's clock, such as lease renewals, go to the leader.
 */

import type { CancelSignal } from "../../../base/cancel.ts";
import type { ClusterId, LeaseId, MemberId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { promised } from "../../../base/reply.ts";
import { clusterVersion } from "../../api/ops/version.ts";
import type { Access } from "../../state/auth/access.ts";
import { checkLeaseGrant } from "../../state/check.ts";
import { leaseGrantCostBytes } from "../../state/cost.ts";
import { KvError } from "../../state/errors.ts";
import type { CallOptions, KvClient, KvReply, Pieces, WatchSink, WatchStream } from "../../state/kv.ts";
import type { Store } from "../../state/store.ts";
import * as wire from "../../state/wire/messages.ts";
import type { Init } from "../../state/wire/protobuf.ts";
import { diskFull } from "../../state/wire/status.ts";
import { permitted } from "../auth/permitted.ts";
import { watchPermit } from "../auth/watch-permit.ts";
import { LeaderAnswers } from "../forward/leader-answers.ts";
import { LeaderCalls } from "../forward/leader-calls.ts";
import type { LeaderMethod } from "../forward/peer-calls.ts";
import { LeaseRenewals } from "../lease/lease-renewals.ts";
import { statusErrors } from "../maintenance/status-errors.ts";
import type { PendingProposals } from "../replication/pending.ts";
import { Proposals, type ProposalsModules } from "../replication/proposals.ts";
import type { RaftShell } from "../replication/raft-shell.ts";
import { ReadBarriers } from "../replication/read-barriers.ts";
import { ClientReads } from "./client-reads.ts";
import { FullDiskWrites } from "./full-disk.ts";
import type { IndexLimit } from "./index-limit.ts";
import type { Quota } from "./quota.ts";
import { reserve } from "./response-memory.ts";
import type { Slices } from "./slices.ts";
import type { WatchPump } from "./watch-pump.ts";
import { Writes } from "./writes.ts";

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
  readonly isDiskFull: ProposalsModules["isDiskFull"];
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
  readonly #reads: ClientReads;
  readonly #writes: Writes;
  readonly #fullDisk: FullDiskWrites;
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
    this.#reads = new ClientReads({
      ...modules,
      barriers: this.#barriers,
      counts: this.counts,
      header: (revision) => this.header(revision),
    });
    this.#writes = new Writes(options, {
      ...modules,
      proposals: this.proposals,
      readTxn: (request, call, form) => this.#reads.txn(request, call, form),
    });
    this.#fullDisk = new FullDiskWrites({
      txn: (request, call) => this.#writes.txn(request, call),
      txnDespiteAlarm: (request, call) => this.txnOverQuota(request, call),
      fitsQuota: (bytes) => modules.quota.fits(bytes),
    });
  }

  range(init: Init<wire.RangeRequest>, options?: CallOptions): Promise<wire.RangeResponse> {
    return this.#reads.range(init, options);
  }

  startRange(request: wire.RangeRequest, options: CallOptions, reply: KvReply<wire.RangeResponse>): void {
    this.#reads.startRange(request, options, reply);
  }

  rangeStream(init: Init<wire.RangeRequest>, options?: CallOptions): AsyncIterable<wire.RangeResponse> {
    return this.#reads.rangeStream(init, options);
  }

  encodedRangeStream(request: wire.RangeRequest, options: CallOptions): AsyncIterable<Pieces> {
    return this.#reads.encodedRangeStream(request, options);
  }

  /** See ClientReads. */
  readable(serializable: boolean, options: CallOptions): Promise<unknown> | null {
    return this.#reads.readable(serializable, options);
  }

  put(init: Init<wire.PutRequest>, options?: CallOptions): Promise<wire.PutResponse> {
    return this.#writes.put(init, options);
  }

  startPut(request: wire.PutRequest, options: CallOptions, reply: KvReply<wire.PutResponse>): void {
    this.#writes.startPut(request, options, reply);
  }

  deleteRange(init: Init<wire.DeleteRangeRequest>, options?: CallOptions): Promise<wire.DeleteRangeResponse> {
    return this.#writes.deleteRange(init, options);
  }

  startDeleteRange(
    request: wire.DeleteRangeRequest,
    options: CallOptions,
    reply: KvReply<wire.DeleteRangeResponse>,
  ): void {
    this.#writes.startDeleteRange(request, options, reply);
  }

  txn(init: Init<wire.TxnRequest>, options?: CallOptions): Promise<wire.TxnResponse> {
    return options?.onFullDisk ? this.#fullDisk.txn(init, options) : this.#writes.txn(init, options);
  }

  startTxn(request: wire.TxnRequest, options: CallOptions, reply: KvReply<wire.TxnResponse>): void {
    this.#writes.startTxn(request, options, reply);
  }

  /** For the agent's own small writes that must succeed in a full store. */
  txnOverQuota(init: Init<wire.TxnRequest>, options?: CallOptions): Promise<wire.TxnResponse> {
    return this.proposals.propose(
      "txn-over-quota",
      wire.TxnRequest.decode(wire.TxnRequest.encode(init)),
      options,
    );
  }

  async compact(
    init: Init<wire.CompactionRequest>,
    options: CallOptions = {},
  ): Promise<wire.CompactionResponse> {
    const request = wire.CompactionRequest.create(init);
    const { store, watches } = this.#modules;
    const response = await this.#writes.propose<wire.CompactionRequest, wire.CompactionResponse>(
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
    return this.#writes.propose("lease-grant", wire.LeaseGrantRequest, request, options);
  }

  async leaseRevoke(
    init: Init<wire.LeaseRevokeRequest>,
    options: CallOptions = {},
  ): Promise<wire.LeaseRevokeResponse> {
    return this.#writes.propose(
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
    const checking = permitted(
      () => this.#access.leaseWrite(ID, options.caller),
      () => this.barrier(options.signal),
    );
    if (checking) await checking;
    return await this.#renewals.renew(ID, (TTL) => {
      if (options.signal?.aborted) throw new KvError("kv.canceled");
      return { header: this.header(undefined), ID, TTL };
    });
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

  openWatch(sink: WatchSink, { caller }: Pick<CallOptions, "caller"> = {}): WatchStream {
    const { store } = this.#modules;
    const permit = caller === undefined ? undefined : watchPermit(store.auth, caller);
    const stream = store.openWatch(
      {
        deliver: (response, events) => {
          this.counts.events += response.events.length;
          this.completeHeader(response);
          return sink.deliver(response, events);
        },
        closed: (error) => sink.closed(error),
      },
      permit,
    );
    return this.#modules.watches.track(stream, sink);
  }

  get #access(): Access {
    return this.#modules.store.auth.access;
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

  /** Ends the requests that wait for entries to be applied, because that needs disk space. */
  failWaiting(): void {
    this.proposals.failWaiting(new KvError("kv.unavailable", `${diskFull}; the write may still be applied`));
    this.#barriers.failAll(new KvError("kv.unavailable", diskFull));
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
