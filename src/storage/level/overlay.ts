/**
 * Rows that are on their way into level: what is queued, and the batch that level is writing now. Reads look here first,
 * so they see a row from the moment it was handed over. Batches merge by key, so a key written ten times while the disk
 * was busy goes down once. A run of new rows stays one thing until level takes it.
 *
 *     write a=1, take -> writing {a=1}; write a=2 -> queued {a=2}; get a -> 2; done -> writing {}; take -> writing {a=2}
 */
import { assert } from "../../base/assert.ts";
import { compareBytes, fromLatin1, toLatin1 } from "../../base/bytes.ts";
import { type RowRun, type RowWrite, runKey, runPosition, type StoreWrite } from "../../store/storage.ts";
import { revisionKeyBytes } from "../../store/tables.ts";
import { AscendingRows } from "./ascending-rows.ts";

/** What a row is fixed to cost beside its key and value. */
const rowBytes = 64;

export class Overlay {
  #queued = new Layer();
  #writing = new Layer();

  /** Approximate memory of everything not yet in level. */
  get bytes(): number {
    return this.#queued.bytes + this.#writing.bytes;
  }

  /** The part of `bytes` that the next `take` returns. */
  get queuedBytes(): number {
    return this.#queued.bytes;
  }

  add(writes: readonly StoreWrite[]): void {
    for (const write of writes) {
      if (write.type === "run") this.#queued.addRun(write);
      else this.#queued.add(write);
    }
  }

  /** The latest write of the key, or undefined if level has the last word. */
  get(key: Uint8Array): RowWrite | undefined {
    if (this.#queued.isEmpty && this.#writing.isEmpty) return undefined;
    const name = toLatin1(key);
    return this.#queued.get(name, key) ?? this.#writing.get(name, key);
  }

  /** Moves the queued rows to the writing side; `done` ends that. */
  take(): Iterable<RowWrite> {
    assert(this.#writing.isEmpty, "only one batch may be written at a time");
    this.#writing = this.#queued;
    this.#queued = new Layer();
    return this.#writing.all();
  }

  /** What was taken is in level now. */
  done(): void {
    this.#writing = new Layer();
  }
}

/** Few objects for each row: nearly all of them are alive when the collector comes. */
class Layer {
  readonly #history = new AscendingRows({ keyBytes: revisionKeyBytes });
  /** All others by key, in latin1; null: deleted. Always later than a row of history with that key. */
  readonly #rows = new Map<string, Uint8Array | null>();
  /** By prefix. A row of its own is always later than the run that has its key. */
  readonly #runs = new Map<string, RowRun>();
  bytes = 0;

  get isEmpty(): boolean {
    return this.#history.length === 0 && this.#rows.size === 0 && this.#runs.size === 0;
  }

  add(write: RowWrite): void {
    const { key } = write;
    const value = write.type === "put" ? write.value : null;
    this.bytes += cost(key, value);
    if (this.#history.add(key, value)) return;
    const name = toLatin1(key);
    const former = this.#rows.get(name);
    if (former !== undefined) this.bytes -= cost(key, former);
    this.#rows.set(name, value);
  }

  addRun(run: RowRun): void {
    const name = toLatin1(run.prefix);
    assert(!this.#runs.has(name), "a run's prefix must not be added twice");
    this.#runs.set(name, run);
    this.bytes += run.bytes;
  }

  get(name: string, key: Uint8Array): RowWrite | undefined {
    const value = this.#rows.has(name) ? this.#rows.get(name) : this.#history.get(key);
    if (value !== undefined) return writeOf(key, value);
    if (this.#runs.size === 0) return undefined;
    const { prefix, at } = runPosition(key);
    const run = this.#runs.get(toLatin1(prefix));
    return run === undefined || at < 0 || at >= run.length
      ? undefined
      : { type: "put", key, value: run.value(at) };
  }

  /** History comes in key order, which saves the batch writer a lookup per row. A row of its own still follows the run that has its key. */
  *all(): Generator<RowWrite> {
    const history = this.#history;
    let next = 0;
    for (const name of [...this.#runs.keys()].sort()) {
      const run = this.#runs.get(name)!;
      for (; next < history.length && compareBytes(history.key(next), run.prefix) < 0; next++)
        yield writeOf(history.key(next), history.value(next));
      for (let at = 0; at < run.length; at++) yield writeOf(runKey(run, at), run.value(at));
    }
    for (; next < history.length; next++) yield writeOf(history.key(next), history.value(next));
    for (const [name, value] of this.#rows) yield writeOf(fromLatin1(name), value);
  }
}

function writeOf(key: Uint8Array, value: Uint8Array | null): RowWrite {
  return value === null ? { type: "del", key } : { type: "put", key, value };
}

function cost(key: Uint8Array, value: Uint8Array | null): number {
  return rowBytes + key.length * 2 + (value?.length ?? 0);
}
