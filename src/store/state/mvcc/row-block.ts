/**
 * The rows of some hundred revisions in one buffer. Rows live for a second or more, so with objects of their own they would all be
 * copied by the collector until they are old.
 *
 *     row 0 | row 1 | row 2 | free | slot 2 | slot 1 | slot 0        a slot: the row's end, and its revision less the block's first
 *
 * Buffers are reused, because only a full collection would free them. A block counts its references: the writer's, one for each run, and
 * one for each revision in `Recent`. Rows are returned as views, so a reader must copy what it keeps. A block that is never released is left
 * to the collector.
 */
import { assert } from "../../../base/assert.ts";
import { bisect } from "../../../base/bisect.ts";
import { setUint32LE, uint32LE } from "../../../base/bytes.ts";
import type { RowRun } from "../storage.ts";
import { encodeChangeInto, type NewChange } from "./record.ts";

export const blockBytes: number = 128 * 1024;
/** Counted for each row besides its value: its key, and what the database adds. */
const rowOverheadBytes = 64;
const slotBytes = 8;

/** Free buffers of `blockBytes`. They are held weakly, so an idle store gives them back at the next full collection. */
export class BlockPool {
  private free = new WeakRef<Buffer[]>([]);

  take(bytesMin: number): Buffer {
    if (bytesMin > blockBytes) return Buffer.allocUnsafeSlow(bytesMin);
    return this.free.deref()?.pop() ?? Buffer.allocUnsafeSlow(blockBytes);
  }

  put(buffer: Buffer): void {
    if (buffer.length !== blockBytes) return;
    const free = this.free.deref();
    if (free === undefined) this.free = new WeakRef([buffer]);
    else free.push(buffer);
  }
}

export class RowBlock {
  /** Rows so far. Changed by this class only. */
  length = 0;
  private readonly bytes: Buffer;
  private references = 1;
  private readonly pool: BlockPool;
  private readonly firstMain: number;

  /** `bytesMin` includes the slots. The caller holds the first reference. */
  constructor(firstMain: number, bytesMin: number, pool: BlockPool) {
    this.firstMain = firstMain;
    this.pool = pool;
    this.bytes = pool.take(bytesMin);
  }

  retain(): void {
    this.references++;
  }

  release(): void {
    if (--this.references === 0) this.pool.put(this.bytes);
  }

  /** For rows and their slots. */
  get freeBytes(): number {
    return this.slot(this.length - 1) - this.start(this.length);
  }

  /** Appends the rows of a later revision, which must fit. */
  add(main: number, changes: readonly NewChange[]): void {
    let end = this.start(this.length);
    for (let sub = 0; sub < changes.length; sub++) {
      end = encodeChangeInto(changes[sub]!, sub === changes.length - 1, this.bytes, end);
      const slot = this.slot(this.length++);
      assert(end <= slot, "the rows of a block must end before its slots");
      setUint32LE(this.bytes, slot, end);
      setUint32LE(this.bytes, slot + 4, main - this.firstMain);
    }
  }

  main(at: number): number {
    return this.firstMain + uint32LE(this.bytes, this.slot(at) + 4);
  }

  sub(at: number): number {
    const main = this.main(at);
    let first = at;
    while (first > 0 && this.main(first - 1) === main) first--;
    return at - first;
  }

  /** The offset of a row, or of the end. */
  start(at: number): number {
    return at === 0 ? 0 : uint32LE(this.bytes, this.slot(at - 1));
  }

  row(at: number): Uint8Array {
    return this.bytes.subarray(this.start(at), this.start(at + 1));
  }

  find(main: number, sub: number): Uint8Array | undefined {
    const at = this.firstOf(main) + sub;
    return this.holds(at, main) ? this.row(at) : undefined;
  }

  rowsOf(main: number): Uint8Array[] {
    const rows: Uint8Array[] = [];
    for (let at = this.firstOf(main); this.holds(at, main); at++) rows.push(this.row(at));
    return rows;
  }

  private firstOf(main: number): number {
    return bisect(this.length, (at) => this.main(at) >= main);
  }

  private holds(at: number, main: number): boolean {
    return at < this.length && this.main(at) === main;
  }

  private slot(at: number): number {
    assert(this.references > 0, "a released block must not be used");
    return this.bytes.length - (at + 1) * slotBytes;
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
    block.retain();
  }

  release(): void {
    this.block.release();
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
