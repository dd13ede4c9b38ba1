/**
 * The rows of some hundred revisions in one buffer. Rows live for a second or more, so with objects of their own they would all be
 * copied by the collector until they are old.
 *
 *     bytes  row row row row        mains  7 8 8 10        ends  end of each row
 */
import { bisect } from "../../base/bisect.ts";
import type { RowRun } from "../storage.ts";
import { type Change, encodeChangeInto } from "./record.ts";

const blockBytes = 64 * 1024;
/** Counted for each row besides its value: its key, and what the database adds. */
const rowOverheadBytes = 64;

export class RowBlock {
  readonly #bytes: Buffer;
  readonly #mains: number[] = [];
  readonly #ends: number[] = [];

  constructor(bytesMin: number) {
    this.#bytes = Buffer.allocUnsafeSlow(Math.max(blockBytes, bytesMin));
  }

  /** Rows so far. */
  get length(): number {
    return this.#ends.length;
  }

  get freeBytes(): number {
    return this.#bytes.length - this.start(this.length);
  }

  /** Appends the rows of a later revision, which must fit. */
  add(main: number, changes: readonly Change[]): void {
    let end = this.start(this.length);
    for (let sub = 0; sub < changes.length; sub++) {
      end = encodeChangeInto(changes[sub]!, sub === changes.length - 1, this.#bytes, end);
      this.#mains.push(main);
      this.#ends.push(end);
    }
  }

  main(at: number): number {
    return this.#mains[at]!;
  }

  sub(at: number): number {
    let first = at;
    while (first > 0 && this.#mains[first - 1] === this.#mains[at]) first--;
    return at - first;
  }

  /** The offset of a row, or of the end. */
  start(at: number): number {
    return at === 0 ? 0 : this.#ends[at - 1]!;
  }

  row(at: number): Uint8Array {
    return this.#bytes.subarray(this.start(at), this.#ends[at]);
  }

  find(main: number, sub: number): Uint8Array | undefined {
    const at = this.#firstOf(main) + sub;
    return this.#mains[at] === main ? this.row(at) : undefined;
  }

  rowsOf(main: number): Uint8Array[] {
    const rows: Uint8Array[] = [];
    for (let at = this.#firstOf(main); this.#mains[at] === main; at++) rows.push(this.row(at));
    return rows;
  }

  #firstOf(main: number): number {
    return bisect(this.length, (at) => this.#mains[at]! >= main);
  }
}

/** Consecutive rows of a block. It grows until its batch is handed to storage. */
export class BlockRun implements RowRun {
  readonly type = "run";
  readonly block: RowBlock;
  readonly from: number;
  length = 0;

  /** Begins at the block's end. */
  constructor(block: RowBlock) {
    this.block = block;
    this.from = block.length;
  }

  get bytes(): number {
    const { block, from, length } = this;
    return block.start(from + length) - block.start(from) + length * rowOverheadBytes;
  }

  main(at: number): number {
    return this.block.main(this.from + at);
  }

  sub(at: number): number {
    return this.block.sub(this.from + at);
  }

  value(at: number): Uint8Array {
    return this.block.row(this.from + at);
  }
}
