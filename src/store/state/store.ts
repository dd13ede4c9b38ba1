/**
 * The replicated state machine: committed commands in, answers and rows out. Pure and synchronous; every member that applies
 * the same entries holds the same state (hash.ts says so). The member around it (server/kv/member) proposes, waits, stores the
 * rows and adds who answered; this class decides.
 *
 * Use: `load` all rows, `loaded`; then for every committed entry `apply` or `skip`, hand the collected writes to storage, and
 * `pump` until it says that nothing is left. Reads are `range` and `readTxnSteps` at any time in between.
 */
import { assert } from "../../base/assert.ts";
import { Index, type Instant } from "../../base/ids.ts";
import type { Steps } from "../../base/steps.ts";
import { AlarmTable } from "./alarms.ts";
import { type Applied, Applier } from "./apply.ts";
import { Auth } from "./auth/auth.ts";
import { noTokens, type TokenSink } from "./auth/tokens.ts";
import { checkRange, checkTxn } from "./check.ts";
import type { CommandKind, CommandOf } from "./command.ts";
import { leaseGrantCostBytes } from "./cost.ts";
import { KvError, RowError } from "./errors.ts";
import { KvHasher } from "./hash-kv.ts";
import type { WatchSink, WatchStream } from "./kv.ts";
import { Leases } from "./lease/lease-clock.ts";
import { leaseLeases, leaseTimeToLive } from "./lease/queries.ts";
import { MemberTable } from "./members.ts";
import { Compaction } from "./mvcc/compaction.ts";
import { Keyspace } from "./mvcc/keyspace.ts";
import {
  type Collector,
  checkRevision,
  collectSteps,
  decodedKvs,
  type EncodedRange,
  encodedRangeSteps,
  range,
  rangeSteps,
} from "./mvcc/range.ts";
import { checkRangeStream, type RangePieces, rangePieces } from "./mvcc/range-stream.ts";
import { readTxnSteps } from "./mvcc/txn.ts";
import { defaultStoreOptions, type StoreOptions } from "./options.ts";
import type { StoreRecords, StoreWrite } from "./storage.ts";
import { Table } from "./tables.ts";
import { V2Tree } from "./v2/tree.ts";
import { V2Watches } from "./v2/watches.ts";
import { WatchHub } from "./watch/hub.ts";
import type { WatchPermit } from "./watch/permit.ts";
import type { WideCommand } from "./wide.ts";
import type * as wire from "./wire/messages.ts";

export interface StoreModules {
  readonly records: StoreRecords;
  /** Called when a watch stream has something for `pump` outside of apply. May be called often; must not pump itself. */
  readonly wake?: () => void;
  /** Hears which simple tokens stand for whom (auth/tokens.ts). */
  readonly tokens?: TokenSink;
}

/** What a database without a key takes; etcd's does so, too. */
const emptyDatabaseBytes = 20 * 1024;

/** What an entry came to. Either way it counts as applied. */
export type ApplyOutcome<Kind extends CommandKind = CommandKind> =
  | { readonly response: Applied<Kind>; readonly error?: undefined }
  | { readonly error: KvError; readonly response?: undefined };

/** An encoded response is for `txnPieces` alone. */
export type RangeForm = "decoded" | "encoded";

/** Changes that a start puts into the key index at a time: about 3 ms. */
const changesPerSettle = 2000;

/** Each event of v2 is an answer of its own over HTTP/1.1. */
const v2EventPrice = 10;

export class Store {
  readonly options: StoreOptions;
  readonly members: MemberTable = new MemberTable();
  readonly leases: Leases = new Leases();
  readonly alarms: AlarmTable = new AlarmTable();
  readonly keyspace: Keyspace;
  readonly auth: Auth;
  /** The keys as v2 sees them. */
  readonly tree: V2Tree;
  readonly treeWatches: V2Watches;
  readonly #compaction: Compaction;
  readonly #watches: WatchHub;
  readonly #applier: Applier;
  #appliedIndex: Index = Index(0);
  #revisionBeforeLoad = 1;
  #loading = false;
  /** An entry is being applied in steps. */
  #stepping = false;
  #bytesTotal = 0;

  constructor(options: Partial<StoreOptions>, modules: StoreModules) {
    this.options = { ...defaultStoreOptions, ...options };
    this.keyspace = new Keyspace(this.options, { records: modules.records, unpinned: modules.wake });
    this.#compaction = new Compaction({ keyspace: this.keyspace });
    this.#watches = new WatchHub(this.options, {
      keyspace: this.keyspace,
      wake: modules.wake ?? (() => {}),
    });
    this.auth = new Auth({
      leases: this.leases.table,
      directories: { isDirectory: (name) => this.tree.view().isDirectory(name) },
      tokens: modules.tokens ?? noTokens,
      changed: () => this.#watches.checkPermits(),
    });
    this.tree = new V2Tree({ keyspace: this.keyspace, leases: this.leases.table });
    this.treeWatches = new V2Watches({
      keyspace: this.keyspace,
      tree: this.tree,
      wake: modules.wake ?? (() => {}),
    });
    this.#applier = new Applier(this.options, {
      keyspace: this.keyspace,
      leases: this.leases.table,
      members: this.members,
      compaction: this.#compaction,
      alarms: this.alarms,
      auth: this.auth,
      tree: this.tree,
    });
  }

  /** The last entry that was applied or skipped. */
  get appliedIndex(): Index {
    return this.#appliedIndex;
  }

  /** The newest main revision (etcd.md 4.1). */
  /** While a snapshot is being loaded, the revision from before: response headers must never go back. */
  get revision(): number {
    return this.#loading ? this.#revisionBeforeLoad : this.keyspace.revision;
  }

  get compactRevision(): number {
    return this.keyspace.compactRevision;
  }

  /** Space below this revision is reclaimed: a compaction with `physical` is answered once its revision is reached. */
  get compactionFinished(): number {
    return this.#compaction.finished;
  }

  /** How much history was made, and how much is gone (Compaction.history). */
  get history(): Compaction["history"] {
    return this.#compaction.history;
  }

  /** What the rows take, by an account that all members keep alike (KeyIndex.bytes). */
  get bytesInUse(): number {
    const { keyspace, tree, leases } = this;
    return emptyDatabaseBytes + keyspace.bytes + tree.bytes + leases.table.size * leaseGrantCostBytes;
  }

  /**
   * The same at its highest since `reclaimed`: freed space counts until Defragment has given it back. This is what the quota is
   * held against, and not the size of files, which compression makes smaller and deleted rows, for a while, larger.
   */
  get bytesTotal(): number {
    this.#bytesTotal = Math.max(this.#bytesTotal, this.bytesInUse);
    return this.#bytesTotal;
  }

  /** Freed space went back to the file system. */
  reclaimed(): void {
    this.#bytesTotal = this.bytesInUse;
  }

  get watchStreamCount(): number {
    return this.#watches.streamCount;
  }

  get watcherCount(): number {
    return this.#watches.watcherCount;
  }

  /** Watchers that have not been shown everything that there is. */
  get laggingWatcherCount(): number {
    return this.#watches.laggingCount;
  }

  /**
   * Takes rows, in key order over all calls, before the first `apply` or after `reset`. Throws RowError on a row that is
   * damaged or of an unknown table; the store is then useless until `reset`. Rows of the storage layer are skipped. Of changes
   * a brief row will do (mvcc/row-scan.ts).
   */
  load(rows: Iterable<readonly [Uint8Array, Uint8Array]>, { areBrief = false } = {}): void {
    this.#loading = true;
    for (const [key, value] of rows) {
      try {
        this.#loadRow(key, value, areBrief);
      } catch (cause) {
        if (cause instanceof RowError) throw cause;
        throw new RowError(Buffer.from(key).toString("hex"), "cannot be decoded", { cause });
      }
    }
  }

  /** All rows are in: puts a part of them in place, some milliseconds' worth. True: call again. `loaded` does what is left. */
  settle(): boolean {
    return this.keyspace.settle(changesPerSettle);
  }

  /** All rows are in; they are the state after `appliedIndex`. Watch streams that survived a reset go on from here. */
  loaded(appliedIndex: Index): void {
    this.#loading = false;
    this.#appliedIndex = appliedIndex;
    this.reclaimed();
    this.keyspace.loaded();
    this.leases.table.loaded();
    this.tree.loaded();
    this.auth.table.loaded();
    this.#watches.restart();
  }

  /** Forgets all state, for a snapshot that comes next: `load` again. Watch streams stay, and wait. */
  reset(): void {
    assert(!this.#stepping, "a partially applied entry must finish before the state is replaced");
    this.#revisionBeforeLoad = this.revision;
    this.#loading = true;
    this.treeWatches.end();
    this.keyspace.reset();
    this.#compaction.reset();
    this.leases.table.reset();
    this.tree.reset();
    this.alarms.reset();
    this.auth.reset();
    this.members.reset();
  }

  /** The members that a new cluster begins with, before any entry says so. */
  bootstrapMembers(members: readonly wire.Member[], writes: StoreWrite[]): void {
    for (const member of members) this.members.set(member, writes);
  }

  /**
   * Applies the entry after `appliedIndex`. Rows are appended to `writes`; all applies up to the hand-over to storage share
   * one array, and a new array begins after it (storage.ts). Never throws for what a command says, only for bugs.
   */
  apply<Kind extends CommandKind>(
    index: Index,
    command: CommandOf<Kind>,
    writes: StoreWrite[],
  ): ApplyOutcome<Kind> {
    this.skip(index);
    this.keyspace.useBatch(writes);
    try {
      const response = this.#applier.apply(command, index, writes);
      this.leases.table.removeReleased(writes);
      return { response };
    } catch (error) {
      if (error instanceof KvError) return { error };
      throw error;
    }
  }

  /**
   * The same in steps, for a command that may change very much (wide.ts). To everybody else the entry is applied in the last of
   * them, all at once; nothing else may be applied before that. `writes` says which batch its rows join then: earlier entries may
   * have been handed over meanwhile.
   */
  *applySteps<Command extends WideCommand>(
    index: Index,
    command: Command,
    writes: () => StoreWrite[],
  ): Steps<ApplyOutcome<Command["kind"]>> {
    this.#checkNext(index);
    this.#stepping = true;
    this.keyspace.hide();
    this.leases.table.hide();
    this.tree.hide();
    const rows: StoreWrite[] = [];
    let outcome: ApplyOutcome;
    try {
      outcome = { response: yield* this.#applier.applySteps(command, rows) };
      this.leases.table.removeReleased(rows);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      outcome = { error };
    }
    const batch = writes();
    this.keyspace.useBatch(batch);
    for (const row of rows) batch.push(row);
    this.keyspace.show();
    this.leases.table.show();
    this.tree.show();
    this.#stepping = false;
    this.skip(index);
    return outcome as ApplyOutcome<Command["kind"]>;
  }

  /** An entry that is not for the store: empty, a configuration, or a command that could not be decoded. */
  skip(index: Index): void {
    this.#checkNext(index);
    this.#appliedIndex = index;
  }

  /** Answers from local state, at once however much it is. Throws KvError. */
  range(request: wire.RangeRequest): wire.RangeResponse {
    this.#checkReadable(request);
    return range(this.keyspace, request, this.revision);
  }

  /** Checks at once, then answers in steps, as of now. Throws KvError. */
  rangeSteps(request: wire.RangeRequest): Steps<wire.RangeResponse> {
    this.#checkReadable(request);
    return rangeSteps(this.keyspace, request, this.revision);
  }

  /** The same, with the key-values encoded. */
  encodedRangeSteps(request: wire.RangeRequest): Steps<EncodedRange> {
    this.#checkReadable(request);
    return collectSteps(this.keyspace, request, this.revision, this.keyspace.pieces(request.keys_only));
  }

  /** The same in pieces (RangeStream). Throws KvError; what it does not support, too. */
  rangePieces(request: wire.RangeRequest): RangePieces<wire.KeyValue> {
    return this.#pieces(request, decodedKvs(this.keyspace, request));
  }

  encodedRangePieces(request: wire.RangeRequest): RangePieces<Uint8Array> {
    return this.#pieces(request, this.keyspace.pieces(request.keys_only));
  }

  #pieces<Kv>(request: wire.RangeRequest, collector: Collector<Kv>): RangePieces<Kv> {
    this.#checkReadable(request);
    checkRangeStream(request);
    return rangePieces(this.keyspace, request, this.revision, collector);
  }

  /** Whether there is a state to answer from, and one to be trusted. Throws KvError. */
  checkReadable(): void {
    this.#checkWhole();
    this.alarms.checkWhole();
  }

  /** Checks at once, then compares and answers in steps, as of the first of them. Throws KvError. */
  readTxnSteps(request: wire.TxnRequest, form: RangeForm = "decoded"): Steps<wire.TxnResponse> {
    this.checkReadable();
    checkTxn(request, this.options);
    return readTxnSteps(
      request,
      { keyspace: this.keyspace, leases: this.leases.table },
      form === "encoded" ? encodedRangeSteps : rangeSteps,
    );
  }

  /** HashKV of a revision, or of the present (0); the rows of storage are its input. Throws KvError. */
  hashKv(revision: number, compactRevision?: number): KvHasher {
    this.#checkWhole();
    return new KvHasher({ revision, compactRevision }, { keyspace: this.keyspace });
  }

  /** LeaseTimeToLive by the clock of this member, which should be the leader (etcd.md 6). */
  leaseTimeToLive(request: wire.LeaseTimeToLiveRequest, now: Instant): wire.LeaseTimeToLiveResponse {
    return leaseTimeToLive(this.leases, request, { revision: this.revision, now });
  }

  leaseLeases(): wire.LeaseLeasesResponse {
    return leaseLeases(this.leases, this.revision);
  }

  /**
   * Opens a watch stream. Everything that its sink gets comes out of `pump`. `permit` says what it may watch; without one,
   * everything.
   */
  openWatch(sink: WatchSink, permit?: WatchPermit): WatchStream {
    return this.#watches.open(sink, permit);
  }

  /** Ends all watch streams: the member stops (null) or cannot serve them any more. */
  closeWatches(error: KvError | null): void {
    this.treeWatches.end();
    this.#watches.closeAll(error);
  }

  /** Progress notifications for idle watchers that want them; call it every `watch-progress-notify-interval`. */
  notifyProgress(): void {
    if (!this.#loading) this.#watches.notifyProgress();
  }

  /**
   * Does the work that waits: watch deliveries, then a slice of compaction, whose deletions are appended to `writes` (any
   * batch that is handed over after those before it). `budget` is about the number of events and rows. True: call again.
   * `now` is monotonic, and only spaces deliveries.
   */
  pump(budget: number, writes: StoreWrite[], now: number): boolean {
    if (this.#loading) return false;
    const moreV3 = this.#watches.pump(budget, now);
    const moreV2 = this.treeWatches.pump(Math.ceil(budget / v2EventPrice));
    this.#bytesTotal = this.bytesTotal;
    if (this.#watches.isBeforeCompaction) return true;
    if (!this.#compaction.begins || this.treeWatches.keep(this.compactRevision)) {
      this.#compaction.slice(budget, writes);
    }
    return moreV3 || moreV2 || this.#compaction.pending;
  }

  /** When to `pump` again after it has returned false, or null if nothing waits. */
  get pumpAt(): number | null {
    return this.#loading ? null : this.#watches.resumeAt;
  }

  #checkNext(index: Index): void {
    assert(!this.#loading, "entries must not be applied while rows are loading");
    assert(!this.#stepping, "entries must not be applied while another is partially applied");
    assert(index === this.#appliedIndex + 1, "entries must be applied in order, exactly once");
  }

  #checkReadable(request: wire.RangeRequest): void {
    this.checkReadable();
    checkRange(request);
    checkRevision(this.keyspace, request.revision, this.revision);
  }

  /** Between `reset` and `loaded` there is no state to answer from; another member has it. */
  #checkWhole(): void {
    if (this.#loading) throw new KvError("kv.unavailable", "a snapshot is being loaded");
  }

  #loadRow(key: Uint8Array, value: Uint8Array, isBrief: boolean): void {
    const table = key[0];
    if (table === Table.meta) this.#compaction.load(key, value);
    else if (table === Table.member) this.members.load(value);
    else if (table === Table.removedMember) this.members.loadRemoved(key);
    else if (table === Table.lease) this.leases.table.load(value);
    else if (table === Table.alarm) this.alarms.load(value);
    else if (table === Table.auth || table === Table.authUser || table === Table.authRole) {
      this.auth.table.load(key, value);
    } else if (table === Table.v2 || table === Table.v2Directory) {
      this.tree.load(key, value);
    } else if (table === Table.revision) {
      const { name, lease } = this.keyspace.load(key, value, isBrief);
      // Leases that are gone by now are not found, and the key was deleted with them; attach skips those.
      this.leases.table.attach(name, lease);
    } else if (table !== 0x00 && table !== 0xff) {
      throw new RowError(Buffer.from(key).toString("hex"), "its table is not supported by this release");
    }
  }
}
