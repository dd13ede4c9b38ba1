/**
 * Proposals of this member that wait for their entry to be applied. Each is settled exactly once: by its entry, by its
 * deadline, or by the end of the member. Each is applied at most once, so it is proposed again only when the last attempt
 * can no longer commit:
 *
 * - It never left this member, for want of a leader or of a connection to it. It is held until there is one.
 * - Its term ended without it. A leader appends only proposals of its own term (store/raft/receive/receive.ts), and terms never
 *   decrease along the log. Once an entry of a later term is applied here, every entry of that term has been seen.
 *
 * Request ids are unique across members and restarts: 16 bits of the member id, 40 bits of the start time in
 * milliseconds, 8 bits of room; counted up from there (as etcd's idutil).
 */

import type { CancelSignal } from "../../../base/cancel.ts";
import { Deadline, Deadlines } from "../../../base/deadlines.ts";
import type { MemberId, Term } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Reply } from "../../../base/reply.ts";
import { ShortLivedMap } from "../../../base/short-lived-map.ts";
import type { EntryData } from "../../raft/entries.ts";
import { KvError, NotProposedError } from "../../state/errors.ts";

/** What applying a command came to: an error, or a response (null where the command has none). */
export interface Outcome {
  readonly response?: object | null | undefined;
  readonly error?: KvError | undefined;
}

/** Shared by the proposals that raft takes in one step. */
export interface Attempt {
  /** The term of that step; null until then. */
  term: Term | null;
}

/** Hands a proposal to raft. Returns null for one that must not be repeated when its term ends. */
type Propose = (data: EntryData) => Attempt | null;

/** Bytes of proposals that wait at once, besides their number. */
const proposalBytesPendingMax = 64 << 20;
const once = { once: true };

/**
 * One that waits: its own deadline, and its own listener of the signal. A thousand are under way when the collector comes, and it
 * copies whatever each is made of.
 */
class PendingProposal extends Deadline implements EntryData {
  readonly length: number;
  readonly signal: CancelSignal | undefined;
  readonly reply: Reply<unknown>;
  /** Null while it is held, and when the fate of the last attempt cannot be known. */
  attempt: Attempt | null = null;
  private readonly requestId: bigint;
  private readonly owner: PendingProposals;
  /** The given command, until it is copied into a batch. Then the batch's buffer, so that the request's buffer can be freed. */
  private data: EntryData;
  private start: number | null = null;

  constructor(
    requestId: bigint,
    data: EntryData,
    signal: CancelSignal | undefined,
    reply: Reply<unknown>,
    owner: PendingProposals,
  ) {
    super();
    this.length = data.length;
    this.data = data;
    this.signal = signal;
    this.reply = reply;
    this.requestId = requestId;
    this.owner = owner;
  }

  copy(target: Buffer, at: number): void {
    if (this.start === null) this.data.copy(target, at);
    else (this.data as Buffer).copy(target, at, this.start, this.start + this.length);
    this.data = target;
    this.start = at;
  }

  expire(): void {
    this.owner.abandon(this.requestId, null);
  }

  /** The signal has fired. */
  handleEvent(): void {
    this.owner.abandon(this.requestId, new KvError("kv.canceled"));
  }
}

export class PendingProposals {
  private readonly max: number;
  private readonly deadlines: Deadlines;
  private readonly propose: Propose;
  private readonly timeoutError: () => KvError;
  private readonly open = new ShortLivedMap<bigint, PendingProposal>();
  private held = new Set<bigint>();
  private idCounter: bigint;
  private readonly bytesMax: number;
  private bytes = 0;
  /** Proposals whose owner got an error instead of an applied entry. */
  failed = 0;

  constructor(
    options: { memberId: MemberId; proposalsPendingMax: number; bytesMax?: number; timeoutMs: number },
    modules: { clock: Clock; propose: Propose; timeoutError: () => KvError },
  ) {
    this.max = options.proposalsPendingMax;
    this.bytesMax = options.bytesMax ?? proposalBytesPendingMax;
    this.deadlines = new Deadlines({ lengthMs: options.timeoutMs }, { clock: modules.clock });
    this.propose = modules.propose;
    this.timeoutError = modules.timeoutError;
    const startMs = BigInt(Math.floor(modules.clock.wallMs()));
    this.idCounter = ((options.memberId & 0xffffn) << 48n) | ((startMs & 0xff_ffff_ffffn) << 8n);
  }

  /** Whether one more of `bytes` would be too much. */
  private isFull(bytes: number): boolean {
    return this.open.size >= this.max || this.bytes + bytes > this.bytesMax;
  }

  get size(): number {
    return this.open.size;
  }

  /** The request id for the next command. */
  nextId(): bigint {
    return this.idCounter++;
  }

  /**
   * Proposes `data`, a command with a new request id. Replies with the response of the applied command or its KvError, `kv.timeout`
   * (maybe applied later) or `kv.canceled` when `signal` fires (likewise). Throws `kv.too-many-requests` when full.
   */
  submit<Response>(
    requestId: bigint,
    data: EntryData,
    reply: Reply<Response>,
    signal?: CancelSignal,
    propose: Propose = this.propose,
  ): void {
    if (signal?.aborted) throw new KvError("kv.canceled");
    if (this.isFull(data.length)) throw new KvError("kv.too-many-requests");
    this.bytes += data.length;
    const pending = new PendingProposal(requestId, data, signal, reply, this);
    this.deadlines.start(pending);
    signal?.addEventListener("abort", pending, once);
    this.open.set(requestId, pending);
    pending.attempt = propose(pending);
  }

  /** Its owner stops waiting for it; null: for too long. */
  abandon(requestId: bigint, error: KvError | null): void {
    this.failed++;
    const cause = error ?? this.timeoutError();
    const isHeld = this.held.has(requestId);
    this.settle(requestId, { error: isHeld ? new NotProposedError(cause.code, cause.message) : cause });
  }

  has(requestId: bigint): boolean {
    return this.open.get(requestId) !== undefined;
  }

  /** The entry with this request id was applied, or its owner stopped waiting. Unknown ids are somebody else's. */
  settle(requestId: bigint, outcome: Outcome): void {
    const pending = this.open.get(requestId);
    if (!pending) return;
    this.open.delete(requestId);
    this.bytes -= pending.length;
    // Hashing a bigint is a call into the runtime.
    if (this.held.size > 0) this.held.delete(requestId);
    this.deadlines.remove(pending);
    pending.signal?.removeEventListener("abort", pending);
    if (outcome.error) pending.reply.reject(outcome.error);
    else pending.reply.resolve(outcome.response);
  }

  /** The proposal was not appended and may be proposed again later. */
  hold(requestId: bigint): void {
    const pending = this.open.get(requestId);
    if (!pending) return;
    pending.attempt = null;
    this.held.add(requestId);
  }

  /** Proposes what was held, in order. */
  retryHeld(): void {
    const held = this.held;
    if (held.size === 0) return;
    this.held = new Set();
    for (const requestId of held) {
      const pending = this.open.get(requestId);
      if (pending) pending.attempt = this.propose(pending);
    }
  }

  /** An entry of `term` was applied, and all before it are settled: repeats the proposals of earlier terms. */
  retryBefore(term: Term): void {
    for (const pending of this.attemptedUpTo(term - 1)) pending.attempt = this.propose(pending);
  }

  /** A snapshot that ends in `term` was installed. It may contain proposals of that term or before, so they are left to time out. */
  forgetAttemptsUpTo(term: Term): void {
    for (const pending of this.attemptedUpTo(term)) pending.attempt = null;
  }

  /** In the order of submission. */
  private attemptedUpTo(term: number): PendingProposal[] {
    return [...this.open.keys()]
      .sort((left, right) => (left < right ? -1 : 1))
      .map((requestId) => this.open.get(requestId)!)
      .filter(({ attempt }) => (attempt?.term ?? Number.POSITIVE_INFINITY) <= term);
  }

  failAll(error: KvError): void {
    for (const requestId of [...this.open.keys()]) this.abandon(requestId, error);
  }

  /** Ends all with `kv.stopped`. */
  close(): void {
    for (const requestId of [...this.open.keys()])
      this.settle(requestId, { error: new KvError("kv.stopped") });
    this.deadlines.close();
  }
}
