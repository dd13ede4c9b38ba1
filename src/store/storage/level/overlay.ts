/**
 * Rows that are on their way into level: what is queued, and the batch that level is writing now. Reads look here first,
 * so they see a row from the moment it was handed over. Batches merge by key, so a key written ten times while the disk
 * was busy goes down once. History comes in runs, which stay as they are until level takes them.
 *
 *     write a=1, take -> writing {a=1}; write a=2 -> queued {a=2}; get a -> 2; done -> writing {}; take -> writing {a=2}
 */
import { assert } from "../../../base/assert.ts";
import { bisect } from "../../../base/bisect.ts";
import { fromLatin1, toLatin1 } from "../../../base/bytes.ts";
import type { Steps } from "../../../base/steps.ts";
import type { RowRun, RowWrite, StoreWrite } from "../../state/storage.ts";
import { type Position, revisionKey, revisionKeyBytes, revisionOf, Table } from "../../state/tables.ts";
import type { RowChange } from "./row-changes.ts";

/** What a row is fixed to cost beside its key and value. */
const rowBytes = 64;
const rowsPerStep = 32;

/** A key is valid only during the call. */
export interface RowSink {
  put(key: Uint8Array, value: Uint8Array): void;
  del(key: Uint8Array): void;
}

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

  /** Moves the queued rows to the writing side; `done` ends that. The steps give them to `sink`. */
  take(sink: RowSink): Steps<void> {
    assert(this.#writing.isEmpty, "only one batch may be written at a time");
    this.#writing = this.#queued;
    this.#queued = new Layer();
    return this.#writing.writeTo(sink);
  }

  /** The steps of the last `take` again, after its batch has failed. */
  retake(sink: RowSink): Steps<void> {
    return this.#writing.writeTo(sink);
  }

  /** A copy of the latest write of every key, in key order. */
  changes(): RowChange[] {
    const rows = new Map<string, Uint8Array | null>();
    const sink: RowSink = {
      put: (key, value) => void rows.set(toLatin1(key), Buffer.from(value)),
      del: (key) => void rows.set(toLatin1(key), null),
    };
    for (const layer of [this.#writing, this.#queued]) Array.from(layer.writeTo(sink));
    return [...rows.keys()].sort().map((name) => [fromLatin1(name), rows.get(name) ?? null]);
  }

  /** What was taken is in level now. */
  done(): void {
    this.#writing.release();
    this.#writing = new Layer();
  }
}

class Layer {
  /** In key order. */
  readonly #runs: RowRun[] = [];
  /** By key, in latin1; null: deleted. Always later than the run that has the key. */
  readonly #rows = new Map<string, Uint8Array | null>();
  bytes = 0;

  get isEmpty(): boolean {
    return this.#rows.size === 0 && this.#runs.length === 0;
  }

  add(write: RowWrite): void {
    const { key } = write;
    const value = write.type === "put" ? write.value : null;
    this.bytes += cost(key, value);
    const name = toLatin1(key);
    const former = this.#rows.get(name);
    if (former !== undefined) this.bytes -= cost(key, former);
    this.#rows.set(name, value);
  }

  addRun(run: RowRun): void {
    const last = this.#runs.at(-1);
    assert(last === undefined || last.main(last.length - 1) < run.main(0), "runs must come in key order");
    this.#runs.push(run);
    this.bytes += run.bytes;
  }

  get(name: string, key: Uint8Array): RowWrite | undefined {
    const value = this.#rows.has(name) ? this.#rows.get(name) : this.#inRuns(key);
    if (value === undefined) return undefined;
    return value === null ? { type: "del", key } : { type: "put", key, value };
  }

  *writeTo(sink: RowSink): Steps<void> {
    const key = Buffer.allocUnsafeSlow(revisionKeyBytes);
    let rows = 0;
    for (const run of this.#runs) {
      for (let at = 0; at < run.length; at++) {
        sink.put(revisionKey(run.main(at), run.sub(at), key), run.value(at));
        if (++rows % rowsPerStep === 0) yield;
      }
    }
    for (const [name, value] of this.#rows) {
      if (value === null) sink.del(fromLatin1(name));
      else sink.put(fromLatin1(name), value);
      if (++rows % rowsPerStep === 0) yield;
    }
  }

  release(): void {
    for (const run of this.#runs) run.release?.();
  }

  /** Returns a copy, because the reader may keep it after the run is released. */
  #inRuns(key: Uint8Array): Uint8Array | undefined {
    if (key[0] !== Table.revision || key.length !== revisionKeyBytes) return undefined;
    const wanted = revisionOf(key);
    const runs = this.#runs;
    const run = runs[bisect(runs.length, (i) => compare(runs[i]!, runs[i]!.length - 1, wanted) >= 0)];
    if (run === undefined) return undefined;
    const at = bisect(run.length, (i) => compare(run, i, wanted) >= 0);
    return compare(run, at, wanted) === 0 ? Buffer.from(run.value(at)) : undefined;
  }
}

function compare(run: RowRun, at: number, { main, sub }: Position): number {
  return run.main(at) - main || run.sub(at) - sub;
}

function cost(key: Uint8Array, value: Uint8Array | null): number {
  return rowBytes + key.length * 2 + (value?.length ?? 0);
}
