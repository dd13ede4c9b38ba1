/**
 * Groups linearizable reads into read index rounds. All reads that arrive before a round is opened share it; a round that
 * gets no answer (a lost message, a lost leader) is tried again with all its reads. A read leaves only when its round is
 * ready and the state machine has applied the round's index, or when its owner gives up.
 */
import type { Index, Instant } from "../../../base/ids.ts";
import type { Clock, Timer } from "../../../base/ports.ts";
import { ShortLivedMap } from "../../../base/short-lived-map.ts";

/** One that waits, made by who waits for it. */
export interface Read {
  /** Served or given up; false at first, and then a matter of the rounds. */
  isOver: boolean;
  /** It may be served. Called once. */
  serve(): void;
}

interface Round {
  readonly reads: Read[];
  readonly opened: Instant;
}

/** Reads that are served once `index` is applied; those before `served` were. */
interface ReadyReads {
  readonly index: Index;
  readonly reads: readonly Read[];
  served: number;
}

/** At some 20 microseconds from here to the answer, the share of a turn that is decided on without a look at the clock (apply-loop.ts). */
const releasedAtOnceMax = 32;
/** A round without an answer for this long is asked again (as etcd's read index retry). */
const retryAfterMs = 500;

export class ReadRounds {
  readonly #clock: Clock;
  readonly #wanted: () => void;
  #waiting: Read[] = [];
  readonly #open = new ShortLivedMap<bigint, Round>();
  #ready: ReadyReads[] = [];
  #parked: Read[] = [];
  #context = 0n;
  #count = 0;
  #retryTimer: Timer | undefined;
  /** Rounds that had no answer in time. */
  slow = 0;

  /** `wanted` asks the shell for a turn, in which it calls `open`. */
  constructor(clock: Clock, wanted: () => void) {
    this.#clock = clock;
    this.#wanted = wanted;
  }

  /** Reads that were added and neither served nor given up. */
  get waiting(): number {
    return this.#count;
  }

  /** It is served once, unless it is given up before. */
  add(read: Read): void {
    this.#count++;
    this.#waiting.push(read);
    this.#wanted();
  }

  /** Takes a read back; nothing, if it was served. */
  giveUp(read: Read): void {
    if (read.isOver) return;
    read.isOver = true;
    this.#count--;
  }

  /** Closes the group of waiting reads and names its round; null when nobody waits. */
  open(now: Instant): bigint | null {
    const reads = this.#waiting.filter((read) => !read.isOver);
    this.#waiting = [];
    if (reads.length === 0) return null;
    const context = ++this.#context;
    this.#open.set(context, { reads, opened: now });
    this.#armRetry();
    return context;
  }

  ready(context: bigint, index: Index): void {
    const round = this.#open.get(context);
    if (!round) return;
    this.#open.delete(context);
    this.#ready.push({ index, reads: round.reads, served: 0 });
  }

  /** The core could not start the round; its reads wait for `retry`. */
  dropped(context: bigint): void {
    const round = this.#open.get(context);
    if (!round) return;
    this.#open.delete(context);
    this.#parked.push(...round.reads);
    this.#armRetry();
  }

  /** Asks again for every read whose round was dropped: there is a leader now. */
  retry(): void {
    if (this.#parked.length === 0) return;
    this.#waiting.push(...this.#parked);
    this.#parked = [];
    this.#wanted();
  }

  /**
   * Serves some of the reads whose index the state machine has reached, since each makes an answer. Whether there are more.
   */
  release(applied: Index): boolean {
    if (this.#ready.length === 0) return false;
    let left = releasedAtOnceMax;
    const waiting: ReadyReads[] = [];
    for (const group of this.#ready) {
      if (group.index > applied) waiting.push(group);
      else left = this.#serve(group, left, waiting);
    }
    this.#ready = waiting;
    return left === 0 && waiting.some((group) => group.index <= applied);
  }

  /** Serves up to `left` reads of a group, and keeps it if there are more. What is left of `left`. */
  #serve(group: ReadyReads, left: number, waiting: ReadyReads[]): number {
    const { reads } = group;
    let may = left;
    while (may > 0 && group.served < reads.length) {
      const read = reads[group.served++]!;
      if (read.isOver) continue;
      this.giveUp(read);
      read.serve();
      may--;
    }
    if (group.served < reads.length) waiting.push(group);
    return may;
  }

  /** Whether `release` may have reads to serve. */
  get hasReady(): boolean {
    return this.#ready.length > 0;
  }

  close(): void {
    this.#retryTimer?.cancel();
    this.#retryTimer = undefined;
  }

  #armRetry(): void {
    if (this.#retryTimer) return;
    this.#retryTimer = this.#clock.at((this.#clock.now() + retryAfterMs) as Instant, () => {
      this.#retryTimer = undefined;
      const now = this.#clock.now();
      for (const context of this.#open.keys()) {
        const round = this.#open.get(context)!;
        if (now - round.opened < retryAfterMs) continue;
        this.#open.delete(context);
        this.#parked.push(...round.reads);
        this.slow++;
      }
      this.retry();
      if (this.#open.size > 0 || this.#waiting.length > 0) this.#armRetry();
    });
  }
}
