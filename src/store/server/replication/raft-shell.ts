/**
 * The loop that drives the raft core: events in, effects out (store/raft/event.ts). A turn runs after a read from a peer, after a write to
 * the log, and at the end of an event-loop iteration. It is one batch: peers' messages and timers first, then one read round, then all
 * proposals. The persist effects of the turn become one write and one sync of the log, and while the disk works the next turn's batch
 * forms (group commit).
 *
 * A `send-after-persist` message leaves only when every persist effect issued before it is durable. The core emits `apply`
 * only for entries that are committed and durable on this member, so the state machine's own storage is never ahead of the
 * log after a crash.
 */

import { assert, assertNever } from "../../../base/assert.ts";
import { hex, Index, type Instant, type MemberId, type Term } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { ownTurn, type TurnBudget } from "../../../base/turn-budget.ts";
import { Entries, type EntryData, EntryWriter } from "../../raft/entries.ts";
import type { HardState, SnapshotMeta } from "../../raft/entry.ts";
import type { DropReason, RaftEffect, RaftEvent, Role } from "../../raft/event.ts";
import type { Message, Proposal } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";
import { step } from "../../raft/step.ts";
import { AppendBatcher } from "./append-batcher.ts";
import { ApplyLoop } from "./apply-loop.ts";
import type { Attempt } from "./pending.ts";
import { type Read, ReadRounds } from "./read-rounds.ts";

/** Where the log goes. Rejects once on a failed write or sync; the member then stops. */
export interface LogWriter {
  append(batch: { hardState: HardState | null; entries: Entries; sync: boolean }): Promise<void>;
}

/** What the shell does to the member it belongs to. All calls are synchronous and come from the shell's turn. */
export interface ReplicatedMachine {
  /**
   * Committed, durable entries in order, each once. Returns how many it took: it may stop early to yield the loop, and
   * takes none while its storage is behind; `drained` then says when to go on.
   */
  apply(entries: Entries, deadline: Instant): number;
  drained(): Promise<void>;
  roleChanged(role: Role, term: Term, leader: MemberId | null): void;
  dropped(proposals: Iterable<Proposal>, reason: DropReason): void;
  /** The first entry of a later term was applied. */
  termApplied(term: Term): void;
  /** Entries up to the end of a snapshot were skipped. */
  snapshotInstalled(snapshot: SnapshotMeta): void;
  /** Stream the state machine to `to` as the leader of `term`, then post `snapshot-sent`. */
  sendSnapshot(to: MemberId, term: Term): void;
}

/** What the shell counts for metrics. */
export interface RaftShellMetrics {
  readonly syncSeconds: (seconds: number) => void;
}

interface LogBatch {
  hardState: HardState | null;
  entries: Entries;
  sync: boolean;
  lastSequence: number;
}

/** Committed entries are applied in batches of about this duration; apply-loop.ts decides how many fit in a time slice. */
const applyPortionMs = 0.5;
/** In election timeouts. The database gets longer than the log, because LevelDB pauses writes during a heavy compaction. */
const diskTimings = { slowWrite: 0.5, slowRemembered: 10, logStall: 1, databaseStall: 10 } as const;
/** What may wait for a stalled disk. Further messages are dropped, which Raft treats as a lossy network. */
const stalledMax = { responses: 1024, unappliedBytes: 16 * 1024 * 1024 } as const;

export class RaftShell {
  readonly #raft: Raft;
  readonly #log: LogWriter;
  readonly #machine: ReplicatedMachine;
  readonly #peers: AppendBatcher;
  readonly #clock: Clock;
  readonly #applyLoop: ApplyLoop;
  readonly #logger: Logger;
  readonly #fatal: (error: unknown) => void;
  readonly #metrics: RaftShellMetrics;
  readonly #reads: ReadRounds;

  #inbox: RaftEvent[] = [];
  readonly #proposals = new EntryWriter();
  #attempt: Attempt = { term: null };
  #turn: NodeJS.Immediate | undefined;
  #started = false;
  #stopped = false;
  #installing = false;
  #wake: { readonly timer: Timer; readonly at: Instant; readonly setAt: Instant } | null = null;

  #batch: LogBatch | null = null;
  #writing: LogBatch | null = null;
  /** These three are in Raft time, so that a pause of the process is not blamed on the disk. */
  #writingSince = 0;
  #slowUntil: number = Number.NEGATIVE_INFINITY;
  #drainingSince: Instant | null = null;
  #issuedSequence = 0;
  #durableSequence = 0;
  /** A commit index that needs no sync of its own; it rides with the next batch. */
  #deferredHardState: HardState | null = null;
  #afterPersist: { sequence: number; message: Message }[] = [];

  #committed = Entries.none;
  #applied: Index;
  #appliedTerm = 0;
  readonly #leaderListeners = new Set<() => void>();
  role: Role = "follower";
  term: Term;
  leader: MemberId | null = null;
  leaderChanges = 0;
  /** Times that this leader woke more than a heartbeat too late. */
  heartbeatsLate = 0;
  /** Called repeatedly while `isStalled`. */
  onStall: () => void = () => {};

  constructor(
    options: { raft: Raft },
    modules: {
      log: LogWriter;
      machine: ReplicatedMachine;
      send: (message: Message) => void;
      clock: Clock;
      /** What the work of clients shares; applying has its own unless given. */
      turn?: TurnBudget;
      logger: Logger;
      fatal: (error: unknown) => void;
      metrics: RaftShellMetrics;
    },
  ) {
    this.#raft = options.raft;
    this.#applied = options.raft.applied;
    this.term = options.raft.term;
    this.#log = modules.log;
    this.#machine = modules.machine;
    this.#peers = new AppendBatcher({
      clock: modules.clock,
      send: modules.send,
      match: (follower) => {
        const progress = options.raft.progress.get(follower);
        return progress?.state === "replicate" ? progress.match : null;
      },
    });
    this.#clock = modules.clock;
    this.#logger = modules.logger;
    this.#fatal = modules.fatal;
    this.#metrics = modules.metrics;
    this.#reads = new ReadRounds(modules.clock, () => this.#schedule());
    const now = () => modules.clock.now();
    this.#applyLoop = new ApplyLoop({
      batch: () => this.#applyBatch(),
      later: () => this.#schedule(),
      now,
      turn: modules.turn ?? ownTurn(now),
      fail: (error) => this.#fail(error),
    });
  }

  /** Index up to which the state machine stands. */
  get applied(): Index {
    return this.#applied;
  }

  /** Index of the last entry in the log of this member. */
  get lastIndex(): Index {
    return this.#raft.log.lastIndex;
  }

  get commit(): Index {
    return this.#raft.commit;
  }

  /** Linearizable reads that wait. */
  get readsWaiting(): number {
    return this.#reads.waiting;
  }

  /** Read rounds that had no answer in time and were asked again. */
  get readsSlow(): number {
    return this.#reads.slow;
  }

  /** Committed entries that are not applied yet. */
  get applyBacklog(): number {
    return this.#committed.length;
  }

  /** A write to the log or the database is overdue. */
  get isStalled(): boolean {
    const since = this.#drainingSince;
    return (
      this.#raft.isPersistStalled || (since !== null && this.#hasLasted(since, diskTimings.databaseStall))
    );
  }

  /** The current or the latest write is too slow for an election, in which the candidate and then the voters write. */
  get isSlow(): boolean {
    const isLate = this.#writing !== null && this.#hasLasted(this.#writingSince, diskTimings.slowWrite);
    return isLate || this.isStalled || this.#raft.now < this.#slowUntil;
  }

  #hasLasted(since: number, timeouts: number): boolean {
    return this.#raft.now - since >= timeouts * this.#raft.limits.electionMs;
  }

  /** Whether this member takes part. Until `start` nothing is stepped; reads and proposals wait. */
  get started(): boolean {
    return this.#started;
  }

  start(): void {
    this.#started = true;
    this.post({ type: "start", now: this.#clock.now() });
  }

  /** Feeds an event from outside (a peer's message, a finished snapshot, a transfer). */
  post(event: RaftEvent): void {
    if (this.#stopped) return;
    if (!this.#started) {
      // Peers may knock before this member takes part; to raft their messages are lost on the way, and it asks again. All
      // other events follow from a step, and there was none.
      const isPeers = event.type === "receive" || event.type === "unreachable" || event.type === "gone";
      assert(isPeers, "only peer events may arrive before start");
      return;
    }
    this.#inbox.push(event);
    this.#schedule();
  }

  /** The messages of one read from a peer are a batch already, so they do not wait for the other sockets. */
  receive(message: Message): void {
    if (this.#stopped || !this.#started) return;
    const isBacklogFull = this.isStalled && this.#committed.bytes > stalledMax.unappliedBytes;
    if (isBacklogFull && message.type === "append-entries") return;
    this.#peers.received(message);
    this.#inbox.push({ type: "receive", now: this.#clock.now(), message });
    if (this.#inbox.length === 1) void Promise.resolve().then(() => this.#takeTurn());
  }

  /** Joins the batch of this turn. The caller keeps count of what is pending; see member.ts. */
  propose(data: EntryData, type: Proposal["type"] = "normal"): Attempt {
    if (!this.#stopped) this.#proposals.add(type, data);
    this.#schedule();
    return this.#attempt;
  }

  /**
   * A read barrier: served when this member has applied everything that was acknowledged anywhere before the call
   * (Raft thesis 6.4). Stays pending while there is no leader; the caller brings the deadline.
   */
  read(read: Read): void {
    this.#reads.add(read);
  }

  giveUp(read: Read): void {
    this.#reads.giveUp(read);
  }

  /** Calls `listener` whenever another leader, or none, is known. Returns how to stop that. */
  onLeaderChange(listener: () => void): () => void {
    this.#leaderListeners.add(listener);
    return () => this.#leaderListeners.delete(listener);
  }

  /**
   * Replaces the state machine by a received snapshot: waits for the writes under way, then holds every event back while
   * `replace` runs. It says whether the snapshot is in place; the core hears of that before anything else.
   */
  async install(snapshot: SnapshotMeta, replace: () => Promise<boolean>): Promise<void> {
    assert(this.#started, "start must be the first Raft event");
    await this.#settleWrites();
    this.#installing = true;
    try {
      if (this.#stopped || !(await replace())) return;
      this.#committed = Entries.none;
      this.#applied = snapshot.index;
      this.#machine.snapshotInstalled(snapshot);
      this.#inbox.unshift({ type: "snapshot-installed", now: this.#clock.now(), snapshot });
    } finally {
      this.#installing = false;
      this.#schedule();
    }
  }

  /** Resolves in a moment at which nothing is being written and nothing waits to be. */
  async #settleWrites(): Promise<void> {
    while (
      !this.#stopped &&
      (this.#writing || this.#batch || this.#inbox.length > 0 || this.#committed.length > 0)
    ) {
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /** Ends the loop and waits for the write under way. Nothing is applied or sent afterwards. */
  async close(): Promise<void> {
    this.#stop();
    while (this.#writing) await new Promise((resolve) => setImmediate(resolve));
    if (this.#deferredHardState) {
      await this.#log
        .append({ hardState: this.#deferredHardState, entries: Entries.none, sync: false })
        .catch(() => {});
    }
  }

  #stop(): void {
    this.#peers.reset();
    this.#stopped = true;
    this.#wake?.timer.cancel();
    this.#reads.close();
    if (this.#turn) clearImmediate(this.#turn);
    this.#inbox = [];
    this.#proposals.take();
  }

  #schedule(): void {
    if (!this.#started || this.#stopped || this.#turn || this.#installing) return;
    this.#turn = setImmediate(() => this.#takeTurn());
  }

  /** Runs a turn now, in place of one that is scheduled. `written` has just become durable. */
  #takeTurn(written: LogBatch | null = null): void {
    if (this.#turn) clearImmediate(this.#turn);
    this.#turn = undefined;
    if (this.#stopped) return;
    assert(written === null || !this.#installing, "a snapshot must not be installed during a write");
    if (this.#installing) return;
    try {
      if (written) this.#persisted(written);
      this.#runTurn();
      // The leader waits for a follower's write and its acknowledgement, but not for it to apply.
      const isAwaited = this.role === "follower" && (written ?? this.#writing) !== null;
      if (isAwaited && this.#committed.length > 0) this.#applyLoop.runLater();
      else if (this.#committed.length > 0 || this.#reads.hasReady) this.#applyLoop.run();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#stopped) return;
    this.#stop();
    this.#fatal(error);
  }

  #runTurn(): void {
    const now = this.#clock.now();
    const inbox = this.#inbox;
    this.#inbox = [];
    for (const event of inbox) this.#execute(step(this.#raft, event));
    if (this.#writing && this.#hasLasted(this.#writingSince, diskTimings.logStall))
      this.#execute(step(this.#raft, { type: "persist-stalled", now }));
    if (this.isStalled) this.onStall();
    const context = this.#reads.open(now);
    if (context !== null) this.#execute(step(this.#raft, { type: "read", now, context }));
    if (this.#proposals.length > 0) {
      const proposals = this.#proposals.take();
      this.#attempt.term = this.#raft.term;
      this.#attempt = { term: null };
      this.#execute(step(this.#raft, { type: "propose", now, proposals }));
    }
    this.#writeBatch();
  }

  #execute(effects: readonly RaftEffect[]): void {
    for (const effect of effects) {
      switch (effect.type) {
        case "persist":
          this.#addToBatch(effect);
          break;
        case "send":
          this.#peers.send(effect.message);
          break;
        case "send-after-persist":
          if (this.#durableSequence >= this.#issuedSequence) this.#peers.send(effect.message);
          else if (!this.isStalled || this.#afterPersist.length < stalledMax.responses)
            this.#afterPersist.push({ sequence: this.#issuedSequence, message: effect.message });
          break;
        case "apply":
          this.#committed = this.#committed.concat(effect.entries);
          break;
        case "read-ready":
          this.#reads.ready(effect.context, effect.index);
          break;
        case "read-dropped":
          this.#reads.dropped(effect.context);
          break;
        case "proposals-dropped":
          this.#machine.dropped(effect.proposals, effect.reason);
          break;
        case "send-snapshot":
          this.#machine.sendSnapshot(effect.to, effect.term);
          break;
        case "expect-snapshot":
          this.#logger.info(
            { peer: hex(effect.from), index: effect.snapshot.index },
            "expecting snapshot from leader",
          );
          break;
        case "wake":
          this.#setWake(effect.at);
          break;
        case "role-changed":
          this.#roleChanged(effect);
          break;
        case "trace":
          this.#logger.debug({ fact: effect.fact.text }, "raft");
          break;
        default:
          assertNever(effect);
      }
    }
  }

  #roleChanged(effect: Extract<RaftEffect, { type: "role-changed" }>): void {
    const changed = effect.leader !== this.leader;
    if (changed && effect.leader !== null) this.leaderChanges++;
    this.#peers.reset();
    this.role = effect.role;
    this.term = effect.term;
    this.leader = effect.leader;
    this.#machine.roleChanged(effect.role, effect.term, effect.leader);
    if (effect.leader !== null) this.#reads.retry();
    if (changed) for (const listener of this.#leaderListeners) listener();
  }

  #setWake(at: Instant): void {
    const setAt = this.#clock.now();
    const wake = this.#wake;
    // Every append postpones a follower's election. A timer that is early costs less than a new one each time: the core asks again.
    if (wake && wake.at <= at && setAt - wake.setAt < this.#raft.limits.heartbeatMs / 2) return;
    wake?.timer.cancel();
    const timer = this.#clock.at(at, () => {
      this.#wake = null;
      const now = this.#clock.now();
      if (this.role === "leader" && now - at > this.#raft.limits.heartbeatMs) this.heartbeatsLate++;
      this.post({ type: "wake", now });
      // Not in a turn that is asked for: it would come behind the clients' work of this turn of the loop.
      this.#takeTurn();
    });
    this.#wake = { timer, at, setAt };
  }

  #addToBatch(effect: Extract<RaftEffect, { type: "persist" }>): void {
    this.#batch ??= { hardState: null, entries: Entries.none, sync: false, lastSequence: 0 };
    const batch = this.#batch;
    this.#issuedSequence = effect.sequence;
    batch.lastSequence = effect.sequence;
    batch.hardState = effect.hardState ?? batch.hardState;
    batch.sync ||= effect.sync;
    if (effect.entries.length === 0) return;
    // Entries of a new leader may replace some that are not written yet.
    const kept =
      batch.entries.length === 0 ? 0 : Math.max(0, effect.entries.firstIndex - batch.entries.firstIndex);
    batch.entries = batch.entries.slice(0, kept).concat(effect.entries);
  }

  /** Starts writing what has gathered, unless a write is under way: then it gathers on. */
  #writeBatch(): void {
    const batch = this.#batch;
    if (!batch || this.#writing) return;
    this.#batch = null;
    const hardState = batch.hardState ?? this.#deferredHardState;
    if (!batch.sync) {
      this.#deferredHardState = hardState;
      this.#persisted(batch);
      this.#writeBatch();
      return;
    }
    this.#deferredHardState = null;
    this.#writing = batch;
    this.#writingSince = this.#raft.now;
    const started = this.#clock.now();
    this.#log.append({ hardState, entries: batch.entries, sync: true }).then(
      () => {
        this.#metrics.syncSeconds((this.#clock.now() - started) / 1000);
        const timeouts = this.#hasLasted(this.#writingSince, diskTimings.slowWrite)
          ? diskTimings.slowRemembered
          : 0;
        this.#slowUntil = this.#raft.now + timeouts * this.#raft.limits.electionMs;
        this.#writing = null;
        // Not in the next turn of the loop: a client that waits for its answer would wait for that too (measured: 16 % of a put).
        this.#takeTurn(batch);
      },
      (error) => {
        this.#writing = null;
        this.#fail(error);
      },
    );
  }

  #persisted(batch: LogBatch): void {
    this.#durableSequence = batch.lastSequence;
    while (this.#afterPersist.length > 0 && this.#afterPersist[0]!.sequence <= this.#durableSequence) {
      this.#peers.send(this.#afterPersist.shift()!.message);
    }
    const { last } = batch.entries;
    const now = this.#clock.now();
    this.#execute(step(this.#raft, { type: "persisted", now, sequence: batch.lastSequence, last }));
  }

  #awaitDatabase(): void {
    if (this.#drainingSince !== null) return;
    this.#drainingSince = this.#raft.now;
    this.#machine.drained().then(
      () => {
        this.#drainingSince = null;
        this.#schedule();
      },
      (error) => this.#fail(error),
    );
  }

  /** Applies some of what is committed and serves reads that waited for it; whether there is more to do at once. */
  #applyBatch(): boolean {
    if (this.#stopped || this.#installing) return false;
    let more = false;
    if (this.#committed.length > 0) {
      const deadline = (this.#clock.now() + applyPortionMs) as Instant;
      const taken = this.#machine.apply(this.#committed, deadline);
      if (taken === 0 && this.#clock.now() >= deadline) {
        // Not for want of room: it is in the middle of an entry that changes very many keys.
        more = true;
      } else if (taken === 0) {
        this.#awaitDatabase();
      } else {
        this.#applied = Index(this.#committed.firstIndex + taken - 1);
        const term = this.#committed.slice(0, taken).last!.term;
        if (term > this.#appliedTerm) this.#machine.termApplied(term);
        this.#appliedTerm = term;
        this.#committed = this.#committed.slice(taken);
        this.#execute(step(this.#raft, { type: "applied", now: this.#clock.now(), index: this.#applied }));
        this.#writeBatch();
        more = this.#committed.length > 0;
      }
    }
    return this.#reads.release(this.#applied) || more;
  }
}
