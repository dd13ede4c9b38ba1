/**
 * Reads of this member that wait until everything acknowledged before them is applied here (read-rounds.ts). Each ends once: when it may
 * be served, at its deadline, or when its owner gives up.
 */

import type { CancelSignal } from "../../../base/cancel.ts";
import { Deadline, Deadlines } from "../../../base/deadlines.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Reply } from "../../../base/reply.ts";
import { KvError } from "../../state/errors.ts";
import type { Read } from "./read-rounds.ts";

/** Where reads wait for their round: the raft shell. */
export interface ReadQueue {
  readonly readsWaiting: number;
  read(read: Read): void;
  giveUp(read: Read): void;
}

/** At once. */
const readsWaitingMax = 100_000;
const once = { once: true };

/** One that waits: its own deadline, and its own listener of the signal, for the reason that pending.ts gives. */
class Barrier extends Deadline implements Read {
  isOver = false;
  readonly signal: CancelSignal | undefined;
  readonly reply: Reply<void>;
  private readonly owner: ReadBarriers;

  constructor(signal: CancelSignal | undefined, reply: Reply<void>, owner: ReadBarriers) {
    super();
    this.signal = signal;
    this.reply = reply;
    this.owner = owner;
  }

  serve(): void {
    this.owner.end(this, null);
  }

  expire(): void {
    this.owner.expired(this);
  }

  /** The signal has fired. */
  handleEvent(): void {
    this.owner.end(this, new KvError("kv.canceled"));
  }
}

export class ReadBarriers {
  private readonly deadlines: Deadlines;
  private readonly queue: ReadQueue;
  private readonly timeoutError: () => KvError;
  private closed = false;
  timedOut = 0;

  constructor(
    options: { timeoutMs: number },
    modules: { queue: ReadQueue; clock: Clock; timeoutError: () => KvError },
  ) {
    this.deadlines = new Deadlines({ lengthMs: options.timeoutMs }, { clock: modules.clock });
    this.queue = modules.queue;
    this.timeoutError = modules.timeoutError;
  }

  /** Fails with KvError: `kv.timeout` when that cannot be had, `kv.canceled` by `signal`, `kv.stopped`. */
  wait(reply: Reply<void>, signal?: CancelSignal): void {
    if (this.closed) throw new KvError("kv.stopped");
    if (signal?.aborted) throw new KvError("kv.canceled");
    if (this.queue.readsWaiting >= readsWaitingMax) throw new KvError("kv.too-many-requests");
    const barrier = new Barrier(signal, reply, this);
    this.deadlines.start(barrier);
    signal?.addEventListener("abort", barrier, once);
    this.queue.read(barrier);
  }

  expired(barrier: Barrier): void {
    this.timedOut++;
    this.end(barrier, this.closed ? new KvError("kv.stopped") : this.timeoutError());
  }

  /** Null: it may be served. */
  end(barrier: Barrier, error: KvError | null): void {
    this.queue.giveUp(barrier);
    this.deadlines.remove(barrier);
    barrier.signal?.removeEventListener("abort", barrier);
    if (error === null) barrier.reply.resolve();
    else barrier.reply.reject(error);
  }

  failAll(error: KvError): void {
    for (const barrier of this.deadlines.all() as Barrier[]) if (!barrier.isOver) this.end(barrier, error);
  }

  close(): void {
    this.closed = true;
    this.deadlines.close();
  }
}
