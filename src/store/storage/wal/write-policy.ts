/**
 * Chooses how the log writes, from its recent writes. Two choices favour a client that waits for each put, and cost too much under load:
 * a write that the event loop waits for saves the round trip to the thread pool, and a segment filled with zeros saves a file system
 * journal commit per write. See docs/internals/format-wal.md.
 */

/** A write of more entries means that several clients are waiting. */
const blockingEntriesMax = 2;
const blockingBytesMax = 32 * 1024;
const slowMs = 2;
/** Consecutive small, fast writes before one may block the event loop. */
const calmWritesMin = 8;
/** An event loop that has not slept during this many writes has other work. */
const busyWritesMax = 8;
/** Mean write size up to which segments are filled with zeros. */
const smallBytesMax = 8 * 1024;
/** Weight of the latest write in the mean. */
const weight = 1 / 16;

export interface WriteSize {
  readonly entries: number;
  readonly bytes: number;
}

export class WritePolicy {
  #calmWrites = 0;
  #busyWrites = 0;
  #idleMs = 0;
  #meanBytes = 0;

  get writesAreSmall(): boolean {
    return this.#meanBytes <= smallBytesMax;
  }

  /** Whether the event loop may wait for the next write. */
  mayBlock(write: WriteSize): boolean {
    return isLight(write) && this.#calmWrites >= calmWritesMin && this.#busyWrites < busyWritesMax;
  }

  /** Records a write that took `ms`. `idleMs` is the total time that the event loop has slept so far. */
  written(write: WriteSize, ms: number, idleMs: number): void {
    this.#meanBytes += (write.bytes - this.#meanBytes) * weight;
    this.#calmWrites = isLight(write) && ms < slowMs ? this.#calmWrites + 1 : 0;
    this.#busyWrites = idleMs > this.#idleMs ? 0 : this.#busyWrites + 1;
    this.#idleMs = idleMs;
  }
}

function isLight({ entries, bytes }: WriteSize): boolean {
  return entries <= blockingEntriesMax && bytes <= blockingBytesMax;
}
