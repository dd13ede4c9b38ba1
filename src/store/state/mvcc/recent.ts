/**
 * The recent past: the changes of the latest revisions, without gaps. Serves reads of fresh keys, watchers that are a little
 * late, and everything that the storage layer cannot know yet. Bounded in bytes and revisions, except that revisions of the
 * batch being filled are never dropped, since nobody else has them.
 *
 * A change is held as its row, the same bytes that storage gets, unless its revision is large (revision-rows.ts).
 */
import { assert } from "../../../base/assert.ts";
import { type Change, decodeChange, valueBytesOf } from "./record.ts";
import type { NewRevision, RevisionRows } from "./revision-rows.ts";
import { RowBlock } from "./row-block.ts";

export interface RecentOptions {
  readonly recentBytesMax: number;
  readonly recentRevisionsMax: number;
}

/** What a change costs beside its bytes: object headers, roughly. */
const overheadBytes = 200;

/** A change, as its row if that is made already. */
export type Kept = Change | Uint8Array;

/** About what a change takes in memory. */
export function memoryOf(change: Change): number {
  return overheadBytes + change.name.length * 2 + valueBytesOf(change);
}

/** The change itself. */
export function changeOf(kept: Kept, name?: string): Change {
  return kept instanceof Uint8Array ? decodeChange(kept, name).change : kept;
}

export class Recent {
  private readonly options: RecentOptions;
  /** A ring of the revisions from #firstRevision to before #next, by number modulo its length. It doubles when it is full. */
  private slots: (RevisionRows | null)[] = [null];
  /** The memory of each slot. */
  private sizes: number[] = [0];
  private firstRevision = 0;
  private next = 0;
  private bytes = 0;
  /** Of the revision behind the last slot, while it is being made. */
  private opened: NewRevision | null = null;

  constructor(options: RecentOptions) {
    this.options = options;
  }

  /** Oldest revision held; the one after the newest if nothing is held. */
  get first(): number {
    return this.firstRevision;
  }

  /** Empty, to be continued by revision `next`. */
  reset(next: number): void {
    this.slots = [null];
    this.sizes = [0];
    this.firstRevision = this.next = next;
    this.bytes = 0;
    this.opened = null;
  }

  /** Opens the next revision. The caller adds its changes, then calls `close` or `discard`. */
  open(revision: NewRevision): void {
    assert(revision.main === this.next, "revisions must be consecutive");
    this.opened = revision;
  }

  /** Takes back an opened revision in which nothing changed. */
  discard(): void {
    this.opened = null;
  }

  /**
   * Ends the opened revision, whose changes take `bytes` and are in `rows`; drops old ones that are over the limits,
   * but none from `keepFrom` on.
   */
  close(rows: RevisionRows, bytes: number, keepFrom: number): void {
    this.opened = null;
    if (this.next - this.firstRevision === this.slots.length) this.grow();
    const at = this.next++ % this.slots.length;
    if (rows instanceof RowBlock) rows.retain();
    this.slots[at] = rows;
    this.sizes[at] = bytes;
    this.bytes += bytes;
    while (this.firstRevision < keepFrom && this.tooMuch()) {
      const oldest = this.firstRevision++ % this.slots.length;
      this.bytes -= this.sizes[oldest]!;
      const dropped = this.slots[oldest];
      if (dropped instanceof RowBlock) dropped.release();
      this.slots[oldest] = null;
    }
  }

  /** One change, or undefined if its revision is not held (any more). */
  get(main: number, sub: number): Kept | undefined {
    const kept = this.peek(main, sub);
    return kept instanceof Uint8Array ? Buffer.from(kept) : kept;
  }

  /** Like `get`, without a copy: a row is valid only until the next revision is closed. */
  peek(main: number, sub: number): Kept | undefined {
    const slot = main === this.next ? this.opened : this.slot(main);
    return slot instanceof RowBlock ? slot.find(main, sub) : slot?.changes[sub];
  }

  /** The rows of a revision, or null if it is not held or has none yet. Valid for as long as a row of `peek`. */
  peekRows(main: number): readonly Uint8Array[] | null {
    const slot = this.slot(main);
    return slot instanceof RowBlock ? slot.rowsOf(main) : null;
  }

  /** The changes of a revision in order, or undefined if it is not held. */
  all(main: number): readonly Change[] | undefined {
    const slot = this.slot(main);
    return slot instanceof RowBlock
      ? slot.rowsOf(main).map((row) => changeOf(Buffer.from(row)))
      : slot?.changes;
  }

  private slot(main: number): RevisionRows | null {
    return main >= this.firstRevision && main < this.next ? this.slots[main % this.slots.length]! : null;
  }

  private grow(): void {
    const [slots, sizes] = [this.slots, this.sizes];
    this.slots = new Array<RevisionRows | null>(2 * slots.length).fill(null);
    this.sizes = new Array<number>(2 * slots.length).fill(0);
    for (let main = this.firstRevision; main < this.next; main++) {
      this.slots[main % this.slots.length] = slots[main % slots.length]!;
      this.sizes[main % this.slots.length] = sizes[main % slots.length]!;
    }
  }

  private tooMuch(): boolean {
    const { recentBytesMax, recentRevisionsMax } = this.options;
    return this.bytes > recentBytesMax || this.next - this.firstRevision > recentRevisionsMax;
  }
}
