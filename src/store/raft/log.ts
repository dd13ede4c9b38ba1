/**
 * The log in memory: a base (the entry that the last compaction or snapshot ended with) and what follows it. Pure data;
 * what of it is durable is `persistence.ts`' business, what is committed is the core's.
 *
 * Example: base 4@2, entries 5@2 6@3. firstIndex 5, lastIndex 6, termAt(4) = 2, termAt(3) = null (forgotten).
 */
import { assert } from "../../base/assert.ts";
import { bisect } from "../../base/bisect.ts";
import { Index, type Term } from "../../base/ids.ts";
import {
  blockBytes,
  Entries,
  type EntryBlock,
  EntryCursor,
  firstIndexOf,
  joinBlocks,
  sliceBlock,
} from "./entries.ts";
import type { EntryId } from "./entry.ts";

/**
 * With few clients each entry is a block, whose objects are as large as a small entry. Applied blocks are therefore joined in groups of this
 * number, if the group is at most `joinedBytesMax`.
 */
const joinedBlocks = 64;
const joinedBytesMax = 64 * 1024;

/** The entries after `base`, contiguous, with terms that never fall. */
export class RaftLog {
  #base: EntryId;
  #blocks: EntryBlock[] = [];
  #lastIndex: Index;
  #bytes = 0;
  /** The first entry of each term, back to the last compaction. That includes trimmed entries. */
  #terms: EntryId[];
  /** `pack` has dealt with the entries up to here. */
  #packed: Index;

  /** Takes entries that directly follow `base`. */
  constructor(base: EntryId, entries: Entries) {
    this.#base = base;
    this.#lastIndex = this.#packed = base.index;
    this.#terms = [base];
    this.append(entries);
  }

  /** The entry before the first one: {0,0} in a fresh log. Its term is still known, its content is not. */
  get base(): EntryId {
    return this.#base;
  }

  get firstIndex(): Index {
    return Index(this.#base.index + 1);
  }

  get lastIndex(): Index {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#terms[this.#terms.length - 1]!.term;
  }

  /** Bytes of all its entries, as `Entries.bytes` counts them. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Id of the last entry (of the base when there is none). */
  get last(): EntryId {
    return { index: this.lastIndex, term: this.lastTerm };
  }

  /** Term of the entry at `index`, or null where the log does not reach: compacted away, or not yet there. */
  termAt(index: Index): Term | null {
    return index < this.#base.index ? null : this.knownTermAt(index);
  }

  /** Like `termAt`, but also for entries that were trimmed since the last compaction. */
  knownTermAt(index: Index): Term | null {
    if (index > this.#lastIndex) return null;
    const terms = this.#terms;
    for (let i = terms.length - 1; i >= 0; i--) if (terms[i]!.index <= index) return terms[i]!.term;
    return null;
  }

  /** Whether the log holds this entry, and so everything before it (Raft paper 5.3, log matching). */
  matches(id: EntryId): boolean {
    return this.termAt(id.index) === id.term;
  }

  /** Raft paper 5.4.1: whether a log ending in `id` is at least as up to date as this one. */
  isUpToDate(id: EntryId): boolean {
    return id.term > this.lastTerm || (id.term === this.lastTerm && id.index >= this.lastIndex);
  }

  /** Appends entries that directly follow the last one. */
  append(entries: Entries): void {
    for (const entry = entries.cursor(); entry.next(); ) {
      const { index, term } = entry;
      assert(index === this.#lastIndex + 1, "entry indexes must be consecutive");
      assert(term >= this.lastTerm, "entry terms must not decrease");
      if (term > this.lastTerm) this.#terms.push({ index, term });
      this.#lastIndex = index;
    }
    for (let i = 0; i < entries.blocks.length; i++) this.#blocks.push(entries.blocks[i]!);
    this.#bytes += entries.bytes;
  }

  /** Removes every entry from `from` on. The caller has checked that none of them is committed. */
  truncate(from: Index): void {
    assert(from > this.#base.index, "truncation must start after the log's base index");
    assert(from > this.#packed, "an applied entry must not be removed");
    if (from > this.#lastIndex) return;
    const removed = new Entries(this.#blocks.splice(this.#blockOf(from)));
    const kept = removed.slice(0, from - removed.firstIndex);
    this.#blocks.push(...kept.blocks);
    this.#bytes -= removed.bytes - kept.bytes;
    this.#lastIndex = Index(from - 1);
    this.#terms = this.#terms.filter(({ index }) => index < from);
  }

  /** Entries from `from` on: as many as fit into `bytesMax`, but at least one if there is one. */
  slice(from: Index, bytesMax: number): Entries {
    assert(from > this.#base.index, "a compacted entry must not be read");
    if (from > this.#lastIndex) return Entries.none;
    const first = this.#blockOf(from);
    let end = first + 1;
    for (let bytes = 0; end < this.#blocks.length && bytes < bytesMax; end++)
      bytes += blockBytes(this.#blocks[end]!);
    return this.#cut(first, end, from, this.#lastIndex).within(bytesMax);
  }

  /** Entries from `from` to `to`, both included. */
  range(from: Index, to: Index): Entries {
    assert(from > this.#base.index && to <= this.lastIndex, "the range must be within the log");
    return from > to ? Entries.none : this.#cut(this.#blockOf(from), this.#blockOf(to) + 1, from, to);
  }

  /** Entries up to `applied` are read by followers only, if at all: makes them small. */
  pack(applied: Index): void {
    while (applied - this.#packed >= joinedBlocks) {
      const first = this.#blockOf(this.#packed + 1);
      const last = this.#blocks[first + joinedBlocks - 1];
      if (last === undefined || firstIndexOf(last) + last.length - 1 > applied) return;
      this.#packed = Index(firstIndexOf(last) + last.length - 1);
      const { blocks, bytes } = new Entries(this.#blocks.slice(first, first + joinedBlocks));
      if (bytes <= joinedBytesMax) this.#blocks.splice(first, joinedBlocks, joinBlocks(blocks));
    }
  }

  /** The position of the block that holds an entry. */
  #blockOf(index: number): number {
    const blocks = this.#blocks;
    if (firstIndexOf(blocks[blocks.length - 1]!) <= index) return blocks.length - 1;
    return bisect(blocks.length, (at) => firstIndexOf(blocks[at]!) > index) - 1;
  }

  /** The blocks from position `first` to before `end`, without their entries outside `from` to `to`. */
  #cut(first: number, end: number, from: Index, to: Index): Entries {
    const blocks = this.#blocks.slice(first, end);
    for (let i = 0; i < blocks.length; i++) {
      const index = firstIndexOf(blocks[i]!);
      blocks[i] = sliceBlock(blocks[i]!, from - index, to + 1 - index);
    }
    return new Entries(blocks);
  }

  /**
   * The largest index not above `index` whose term is not above `term`: where two logs may agree at best, found without
   * visiting every entry of a diverged term by message (thesis 5.3). Where terms are forgotten, the base itself.
   */
  lastNotAbove(index: Index, term: Term): EntryId {
    let at = Math.min(index, this.lastIndex);
    while (at > this.#base.index && this.termAt(Index(at))! > term) at -= 1;
    at = Math.max(at, this.#base.index);
    return { index: Index(at), term: this.termAt(Index(at))! };
  }

  /**
   * The smallest index such that the entries from there to the end fit into `bytesMax` together; behind the last one if not
   * even that fits. Compacting up to it bounds what the log holds for slow followers.
   */
  firstIndexWithinBytes(bytesMax: number): Index {
    let beyond = this.#bytes - bytesMax;
    let from: number = this.firstIndex;
    for (const entry = new EntryCursor(this.#blocks); beyond > 0 && entry.next(); from++)
      beyond -= entry.bytes;
    return Index(from);
  }

  /** Forgets all entries before `keepFrom`. */
  compact(keepFrom: Index): void {
    const last = Index(Math.min(keepFrom - 1, this.#lastIndex));
    const term = this.knownTermAt(last);
    if (term !== null)
      this.#terms = [{ index: last, term }, ...this.#terms.filter(({ index }) => index > last)];
    this.trim(keepFrom);
  }

  /** Forgets the entries before `keepFrom` except for their terms. */
  trim(keepFrom: Index): void {
    const base = Index(Math.min(keepFrom - 1, this.#lastIndex));
    if (base <= this.#base.index) return;
    const removed = new Entries(this.#blocks.splice(0, this.#blockOf(base) + 1));
    const kept = removed.slice(base - this.#base.index);
    this.#blocks.unshift(...kept.blocks);
    this.#bytes -= removed.bytes - kept.bytes;
    this.#base = { index: base, term: this.termAt(base)! };
    this.#packed = Index(Math.max(this.#packed, base));
  }

  /** Forgets everything: the log starts anew after an installed snapshot. */
  reset(base: EntryId): void {
    this.#base = { index: base.index, term: base.term };
    this.#lastIndex = this.#packed = base.index;
    this.#terms = [this.#base];
    this.#blocks = [];
    this.#bytes = 0;
  }
}
