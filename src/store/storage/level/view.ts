/**
 * All rows as they were at one applied index, to be read as often as needed while writes go on. Level keeps old rows for as
 * long as a view is open, so whoever opens one has to close it.
 */
import type { Index } from "../../../base/ids.ts";
import { LevelError } from "./errors.ts";
import { storeRange } from "./meta-row.ts";
import type { Database } from "./open-database.ts";
import { type RowChange, withChanges } from "./row-changes.ts";
import { type Row, StreamEncoder } from "./stream-format.ts";
import type { ValueReader } from "./values/reader.ts";

/** Rows read from level at a time. A slice of all rows is one chunk of a snapshot stream. */
const sliceRows = { table: 256, all: 512 };
const sliceBytes = 128 * 1024;

/** One state of the database, with the value files that it points to. */
export interface Pinned {
  readonly snapshot: ReturnType<Database["snapshot"]>;
  /** What was applied since, but could not be written for lack of disk space; in key order. */
  readonly unwritten: readonly RowChange[];
  release(): Promise<void>;
}

interface Scan {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly rows: number;
}

export class LevelView {
  readonly appliedIndex: Index;
  readonly #database: Database;
  readonly #pinned: Pinned;
  readonly #values: ValueReader;
  readonly #readFailed: (cause: unknown) => unknown;
  /** Each holds the snapshot too. */
  readonly #iterators = new Set<ReturnType<Database["iterator"]>>();
  #closed = false;

  constructor(
    options: { readonly appliedIndex: Index },
    modules: {
      readonly database: Database;
      readonly pinned: Pinned;
      readonly values: ValueReader;
      /** What a reader gets for an error of level. */
      readonly readFailed: (cause: unknown) => unknown;
    },
  ) {
    this.appliedIndex = options.appliedIndex;
    this.#database = modules.database;
    this.#pinned = modules.pinned;
    this.#values = modules.values;
    this.#readFailed = modules.readFailed;
  }

  /** The rows of one table (the first byte of their keys) in key order, in slices. Throws once the view is closed. */
  table(table: number): AsyncGenerator<Row[], void, undefined> {
    const range = { gte: Buffer.from([table]), lt: Buffer.from([table + 1]) };
    return this.#scan({ ...range, rows: sliceRows.table });
  }

  /** The same for all rows of the store. */
  rows(): AsyncGenerator<Row[], void, undefined> {
    return this.#scan({ ...storeRange, rows: sliceRows.all });
  }

  /** All rows as a snapshot stream, after one empty chunk. Closes the view at its end. */
  async *chunks(): AsyncGenerator<Uint8Array> {
    try {
      yield new Uint8Array(0);
      const encoder = new StreamEncoder();
      yield encoder.head(this.appliedIndex);
      for await (const rows of this.rows()) yield encoder.rows(rows);
      yield encoder.end();
    } finally {
      await this.close();
    }
  }

  /** Whoever reads at the moment gets an error. */
  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all([...this.#iterators].map((iterator) => iterator.close()));
    await this.#pinned.release();
  }

  #scan(scan: Scan): AsyncGenerator<Row[], void, undefined> {
    const changes = this.#pinned.unwritten.filter(
      ([key]) => Buffer.compare(key, scan.gte) >= 0 && Buffer.compare(key, scan.lt) < 0,
    );
    return changes.length === 0 ? this.#written(scan) : withChanges(this.#written(scan), changes);
  }

  async *#written({ rows: count, ...range }: Scan): AsyncGenerator<Row[], void, undefined> {
    if (this.#closed) throw new LevelError("the view is closed", { code: "level.view-closed" });
    const iterator = this.#database.iterator({
      ...range,
      snapshot: this.#pinned.snapshot,
      // A walk over everything must not push out what is read all the time.
      fillCache: false,
      highWaterMarkBytes: sliceBytes,
    });
    this.#iterators.add(iterator);
    const next = (): Promise<Row[]> => {
      const rows = iterator.nextv(count);
      // Who is still at the slice before, or ends early, does not await it yet, and an error that nobody awaits ends the process.
      rows.catch(() => {});
      return rows;
    };
    try {
      // Level reads the next slice in its thread while this one is worked on.
      for (let reading = next(); ; ) {
        const rows = await reading;
        if (rows.length === 0) return;
        reading = next();
        yield* this.#values.resolve(rows);
      }
    } catch (error) {
      // Closing may have removed the value files under this reader, which is not damage.
      if (this.#closed && error instanceof LevelError)
        throw new LevelError("the view is closed", { code: "level.view-closed" });
      throw this.#readFailed(error);
    } finally {
      this.#iterators.delete(iterator);
      await iterator.close();
    }
  }
}
