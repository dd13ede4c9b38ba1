/**
 * What the client of one exchange sends: handled in turns of the loop that all clients share (transport/input-turns.ts), and no further
 * while its call wants no more. The end comes behind what waits.
 */
import type { InputReader, InputTurns } from "../transport/input-turns.ts";

/** The side that reads from the client. */
export interface InputSource {
  pause(): void;
  resume(): void;
}

/** Where the input goes. */
export interface InputSink {
  take(chunk: Buffer): void;
  ended(): void;
  readonly isClosed: boolean;
}

export class PacedInput implements InputReader {
  private readonly turns: InputTurns;
  private readonly source: InputSource;
  private readonly sink: InputSink;
  /** Chunks that wait for their turn. */
  private waiting = 0;
  private isHeld = false;
  private hasEnded = false;

  constructor(modules: { turns: InputTurns; source: InputSource; sink: InputSink }) {
    const { turns, source, sink } = modules;
    this.turns = turns;
    this.source = source;
    this.sink = sink;
  }

  read(chunk: Buffer): void {
    this.turns.read(this, chunk);
  }

  end(): void {
    if (this.waiting === 0) this.sink.ended();
    else this.hasEnded = true;
  }

  /** The call wants no more for now. */
  hold(): void {
    this.isHeld = true;
    this.source.pause();
  }

  release(): void {
    this.isHeld = false;
    if (this.waiting === 0) this.source.resume();
  }

  take(chunk: Buffer): void {
    this.sink.take(chunk);
  }

  get isClosed(): boolean {
    return this.sink.isClosed;
  }

  /** A chunk waits for its turn. */
  pause(): void {
    this.waiting++;
    this.source.pause();
  }

  /** A chunk that waited is handled. */
  resume(): void {
    if (--this.waiting > 0) return;
    if (this.hasEnded) this.sink.ended();
    else if (!this.isHeld) this.source.resume();
  }
}
