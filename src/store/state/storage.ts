/**
 * What the store needs from a disk, and what it gives to it: ordered rows of bytes. Implemented by storage/level and, in
 * tests, by a map. The store never waits: reads are synchronous, writes are values that somebody else carries out.
 */

/**
 * Rows by key, read synchronously. A row is visible from the moment that the batch which wrote it was handed over,
 * durable or not; the batch that `Store.apply` is still filling may be invisible, the store remembers that one itself.
 */
export interface StoreRecords {
  /** The row's value, or undefined. The bytes must not change afterwards; the store keeps views into them. */
  get(key: Uint8Array): Uint8Array | undefined;
  /** The same, valid only until the next call, which can save an allocation. */
  peek?(key: Uint8Array): Uint8Array | undefined;
}

/** One change of a row, or many. The order inside a batch matters, and a batch is written whole or not at all. */
export type StoreWrite = RowWrite | RowRun;

export type RowWrite =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "del"; readonly key: Uint8Array };

/**
 * New rows of history in key order, above all earlier ones. They have no objects of their own: a key or a value is made when it is
 * asked for. `at` is below `length`.
 */
export interface RowRun {
  readonly type: "run";
  readonly length: number;
  /** Memory that the rows take while they wait, about. */
  readonly bytes: number;
  main(at: number): number;
  sub(at: number): number;
  /** Valid until `release`. */
  value(at: number): Uint8Array;
  /** Lets the store reuse the rows' memory. Storage may call it once, when it no longer reads the run or its values. */
  release?(): void;
}
