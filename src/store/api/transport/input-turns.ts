/**
 * Clients' input in turns of bounded length. One look at the sockets may find something on each of a thousand; to handle all of
 * it at once would hold the loop for as long as that takes, and what raft has to do waits behind it. So from the end of the
 * budget on, input is kept for the next turn, in the order in which it came. A socket from which more comes meanwhile is not read any
 * further: its client is slowed down by TCP, and at most two chunks of each are held here.
 *
 * What was let in is finished before more is: the budget is one with applying (base/turn-budget.ts), and the fewer calls are under way, the
 * less the collector has to carry from one part of the heap to another.
 */
import type { TurnBudget } from "../../../base/turn-budget.ts";

/** Time of one turn for the input of all clients together. */
const mostMs = 1.5;
/** When applying used up the turn. */
const leastMs = 0.8;
/** One connection may bring the requests of a thousand clients in one chunk: so much of it is handled between two looks at the clock. */
const usualPieceBytes = 8 * 1024;

/** A connection of a client. */
export interface InputReader {
  /** Handles what was read. Not called any more for one that is closed. */
  take(chunk: Buffer): void;
  readonly isClosed: boolean;
  /** Stops reading from the socket, and goes on. */
  pause(): void;
  resume(): void;
}

export class InputTurns {
  private readonly now: () => number;
  private readonly budget: TurnBudget;
  private readonly pieceBytes: number;
  private endsAt = Number.NEGATIVE_INFINITY;
  private turn: NodeJS.Immediate | undefined;
  #waiting: { readonly reader: InputReader; readonly readAt: number; chunk: Buffer }[] = [];

  /** `now` is in milliseconds, with fractions. `pieceBytes`: infinity for readers that take one request at a time anyway. */
  constructor(modules: { now: () => number; turn: TurnBudget; pieceBytes?: number }) {
    this.pieceBytes = modules.pieceBytes ?? usualPieceBytes;
    this.now = modules.now;
    this.budget = modules.turn;
  }

  /** Chunks that wait. */
  get waiting(): number {
    return this.#waiting.length;
  }

  /** Something was read: handled now, or kept. */
  read(reader: InputReader, chunk: Buffer): void {
    if (this.turn === undefined) this.begin();
    const rest = this.#waiting.length === 0 ? this.take(reader, chunk) : chunk;
    if (rest === null) return;
    reader.pause();
    this.#waiting.push({ reader, readAt: this.now(), chunk: rest });
  }

  private begin(): void {
    this.endsAt = this.budget.until(mostMs, leastMs);
    this.turn = setImmediate(() => this.next());
  }

  /** Handles as much of `chunk` as fits into the turn; what is left, or null. */
  private take(reader: InputReader, chunk: Buffer): Buffer | null {
    const pieceBytes = this.pieceBytes;
    for (let at = 0; at < chunk.length; at += pieceBytes) {
      if (reader.isClosed) return null;
      if (this.now() >= this.endsAt) return chunk.subarray(at);
      reader.take(chunk.length <= pieceBytes ? chunk : chunk.subarray(at, at + pieceBytes));
    }
    return null;
  }

  /** The input of the turn before is handled; what it left comes first in this one, and has the whole budget. */
  private next(): void {
    this.turn = undefined;
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.budget.queued(this.now() - waiting[0]!.readAt);
    this.begin();
    let taken = 0;
    for (; taken < waiting.length; taken++) {
      const next = waiting[taken]!;
      const rest = this.take(next.reader, next.chunk);
      if (rest !== null) {
        next.chunk = rest;
        break;
      }
      if (!next.reader.isClosed) next.reader.resume();
    }
    this.#waiting = waiting.slice(taken);
  }
}
