/** The rows of finished revisions, as runs: encoded into a block at once, or later where they are many or large. */
import type { RowRun, StoreWrite } from "../storage.ts";
import { encodeChange, type NewChange } from "./record.ts";
import { BlockPool, BlockRun, blockBytes, RowBlock } from "./row-block.ts";

/** From so many changes on, their rows are encoded later. */
const laterChangesMin = 64;
/**
 * Also from this mean size on, if the revision would fill half a block. Until then the values stay in the log entry, and no second copy
 * lives long enough to be promoted.
 */
const laterChangeBytesMin = 4096;
/** Such values keep the whole buffer of their entry alive, so it may be at most this many times their size. */
const keptPerByteMax = 4;

export interface NewRevision {
  readonly main: number;
  readonly changes: readonly NewChange[];
  /** v2's index of the last of them. */
  readonly eventIndex: number;
  /** Memory that the changes take, about. More than their rows and slots take in a block. */
  readonly bytes: number;
}

/** Where the changes of a revision are. */
export type RevisionRows = RowBlock | ChangeRun;

export class RowWriter {
  private readonly pool = new BlockPool();
  private block: RowBlock | null = null;

  /** Revisions must ascend. */
  append(revision: NewRevision, writes: StoreWrite[]): RevisionRows {
    const { main, changes, bytes } = revision;
    if (changes.length >= laterChangesMin || isLarge(revision)) {
      const run = new ChangeRun(revision);
      writes.push(run);
      return run;
    }
    if (this.block === null || this.block.freeBytes < bytes) {
      this.block?.release();
      this.block = new RowBlock(main, bytes, this.pool);
    }
    const run = openRun(this.block, writes);
    this.block.add(main, changes);
    run.length += changes.length;
    return this.block;
  }
}

function isLarge(revision: NewRevision): boolean {
  const bytesMin = Math.max(blockBytes / 2, revision.changes.length * laterChangeBytesMin);
  return revision.bytes >= bytesMin && fillsItsEntry(revision);
}

function fillsItsEntry({ changes, bytes }: NewRevision): boolean {
  return changes.every(
    (change) => change.deleted || change.buffer.buffer.byteLength <= bytes * keptPerByteMax,
  );
}

/** The run that takes the block's next rows: the last write, if that ends where the block does. */
function openRun(block: RowBlock, writes: StoreWrite[]): BlockRun {
  const last = writes.at(-1);
  if (last instanceof BlockRun && last.block === block && last.from + last.length === block.length)
    return last;
  const run = new BlockRun(block);
  writes.push(run);
  return run;
}

/** All changes of one revision. */
export class ChangeRun implements RowRun {
  readonly type = "run";
  readonly bytes: number;
  readonly changes: readonly NewChange[];
  private readonly mainRevision: number;

  constructor({ main, changes, bytes }: NewRevision) {
    this.bytes = bytes;
    this.changes = changes;
    this.mainRevision = main;
  }

  get length(): number {
    return this.changes.length;
  }

  main(): number {
    return this.mainRevision;
  }

  sub(at: number): number {
    return at;
  }

  value(sub: number): Uint8Array {
    return encodeChange(this.changes[sub]!, sub === this.changes.length - 1);
  }
}
