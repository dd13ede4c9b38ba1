/**
 * The log in memory: a base (the entry that the last compaction or snapshot ended with) and what follows it. Pure data;
 * what of it is durable is `persistence.ts`' business, what is committed is the core's. What is applied is packed.
 *
 * Example: base 4@2, entries 5@2 6@3. firstIndex 5, lastIndex 6, termAt(4) = 2, termAt(3) = null (forgotten).
 */
import { assert } from "../base/assert.ts";
import { Index, type Term } from "../base/ids.ts";
import type { Entry, EntryId } from "./entry.ts";
import { PackedEntries, packedEntries } from "./packed-entries.ts";

/** What an entry costs besides its data, for the byte caps: roughly its object, and its header on the wire. */
const entryOverheadBytes = 32;

/** Bytes that an entry counts for in every byte cap of the core. */
export function entryBytes(entry: { readonly data: Uint8Array }): number {
  return entry.data.length + entryOverheadBytes;
}

/** Packs made in one step, so that a log that a start has read is packed bit by bit. */
const packsPerStep = 2;

/** The largest i such that items before it, from `start` on, fit into `bytesMax`; but past one, if there is one. */
export function fitting(
  items: readonly { readonly data: Uint8Array }[],
  start: number,
  bytesMax: number,
): number {
  let end = start;
  for (let bytes = 0; end < items.length; end++) {
    bytes += entryBytes(items[end]!);
    if (bytes > bytesMax && end > start) break;
  }
  return end;
}

/** The entries after `base`, contiguous, with terms that never fall. */
export class RaftLog {
  #base: EntryId;
  /** From #packedFrom on; the first may begin before the base. */
  #packs: PackedEntries[] = [];
  #packedFrom: number;
  /** Behind the packs. */
  #entries: Entry[] = [];
  /** Sum of `entryBytes` over the entries. */
  #bytes = 0;
  /** The first trimmed entry of each term, back to the last compaction. */
  #trimmed: EntryId[] = [];

  /** Takes entries that directly follow `base`. */
  constructor(base: EntryId, entries: readonly Entry[]) {
    this.#base = base;
    this.#packedFrom = base.index + 1;
    for (const entry of entries) this.#push(entry);
  }

  /** Index of the first entry that is not packed. */
  get #tailFrom(): number {
    return this.#packedFrom + this.#packs.length * packedEntries;
  }

  /** The entry before the first one: {0,0} in a fresh log. Its term is still known, its content is not. */
  get base(): EntryId {
    return this.#base;
  }

  get firstIndex(): Index {
    return Index(this.#base.index + 1);
  }

  get lastIndex(): Index {
    return Index(this.#tailFrom + this.#entries.length - 1);
  }

  get lastTerm(): Term {
    return this.termAt(this.lastIndex)!;
  }

  /** Bytes of all its entries, as `entryBytes` counts them. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Id of the last entry (of the base when there is none). */
  get last(): EntryId {
    return { index: this.lastIndex, term: this.lastTerm };
  }

  /** Term of the entry at `index`, or null where the log does not reach: compacted away, or not yet there. */
  termAt(index: Index): Term | null {
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index || index > this.lastIndex) return null;
    if (index >= this.#tailFrom) return this.#entries[index - this.#tailFrom]!.term;
    return this.#packOf(index).term(this.#placeOf(index));
  }

  /** Like `termAt`, but also for entries that were trimmed since the last compaction. */
  knownTermAt(index: Index): Term | null {
    if (index >= this.#base.index) return this.termAt(index);
    return this.#trimmed.findLast((first) => first.index <= index)?.term ?? null;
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
  append(entries: readonly Entry[]): void {
    for (let i = 0; i < entries.length; i++) this.#push(entries[i]!);
  }

  /** Removes every entry from `from` on. The caller has checked that none of them is committed. */
  truncate(from: Index): void {
    assert(from > this.#base.index, "truncation must start after the log's base index");
    assert(from >= this.#tailFrom, "an applied entry must not be removed");
    for (const entry of this.#entries.splice(from - this.#tailFrom)) this.#bytes -= entryBytes(entry);
  }

  /** Entries from `from` on: as many as fit into `bytesMax`, but at least one if there is one. */
  slice(from: Index, bytesMax: number): Entry[] {
    assert(from > this.#base.index, "a compacted entry must not be read");
    const entries: Entry[] = [];
    for (let index: number = from, bytes = 0; index <= this.lastIndex; index++) {
      const entry = this.#get(index);
      bytes += entryBytes(entry);
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    return entries;
  }

  /** Entries from `from` to `to`, both included. */
  range(from: Index, to: Index): Entry[] {
    assert(from > this.#base.index && to <= this.lastIndex, "the range must be within the log");
    const tailFrom = this.#tailFrom;
    if (from >= tailFrom) return this.#entries.slice(from - tailFrom, to - tailFrom + 1);
    return Array.from({ length: Math.max(0, to - from + 1) }, (_, i) => this.#get(from + i));
  }

  /** Entries up to `applied` are read by followers only, if at all: makes them small. */
  pack(applied: Index): void {
    const whole = Math.floor((applied - this.#tailFrom + 1) / packedEntries);
    const packs = Math.min(whole, packsPerStep);
    if (packs <= 0) return;
    for (let i = 0; i < packs; i++) {
      this.#packs.push(new PackedEntries(this.#entries.slice(i * packedEntries, (i + 1) * packedEntries)));
    }
    this.#entries = this.#entries.slice(packs * packedEntries);
  }

  #packOf(index: number): PackedEntries {
    return this.#packs[Math.floor((index - this.#packedFrom) / packedEntries)]!;
  }

  #placeOf(index: number): number {
    return (index - this.#packedFrom) % packedEntries;
  }

  #get(index: number): Entry {
    if (index >= this.#tailFrom) return this.#entries[index - this.#tailFrom]!;
    return this.#packOf(index).entry(this.#placeOf(index), index);
  }

  #bytesOf(index: number): number {
    if (index >= this.#tailFrom) return entryBytes(this.#entries[index - this.#tailFrom]!);
    return this.#packOf(index).length(this.#placeOf(index)) + entryOverheadBytes;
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
    while (beyond > 0 && from <= this.lastIndex) beyond -= this.#bytesOf(from++);
    return Index(from);
  }

  /** Forgets all entries before `keepFrom`. */
  compact(keepFrom: Index): void {
    const last = Index(keepFrom - 1);
    const term = last < this.#base.index ? this.knownTermAt(last) : null;
    if (last >= this.#base.index) this.#trimmed = [];
    else if (term !== null) {
      this.#trimmed = [{ index: last, term }, ...this.#trimmed.filter(({ index }) => index > last)];
    }
    this.#drop(keepFrom);
  }

  /** Forgets the entries before `keepFrom` except for their terms. */
  trim(keepFrom: Index): void {
    for (let index = this.#base.index; index < keepFrom - 1; index++) {
      const term = this.termAt(index)!;
      if (term !== this.#trimmed.at(-1)?.term) this.#trimmed.push({ index, term });
    }
    this.#drop(keepFrom);
  }

  #drop(keepFrom: Index): void {
    const newBase = Index(Math.min(keepFrom - 1, this.lastIndex));
    if (newBase <= this.#base.index) return;
    const term = this.termAt(newBase)!;
    for (let index = this.#base.index + 1; index <= newBase; index++) this.#bytes -= this.#bytesOf(index);
    this.#base = { index: newBase, term };
    const tailFrom = this.#tailFrom;
    if (newBase < tailFrom) {
      const packs = Math.floor((newBase + 1 - this.#packedFrom) / packedEntries);
      this.#packs = this.#packs.slice(packs);
      this.#packedFrom += packs * packedEntries;
    } else {
      this.#packs = [];
      this.#packedFrom = newBase + 1;
      this.#entries = this.#entries.slice(newBase + 1 - tailFrom);
    }
  }

  /** Forgets everything: the log starts anew after an installed snapshot. */
  reset(base: EntryId): void {
    this.#base = { index: base.index, term: base.term };
    this.#packs = [];
    this.#packedFrom = base.index + 1;
    this.#entries = [];
    this.#bytes = 0;
    this.#trimmed = [];
  }

  #push(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1, "entry indexes must be consecutive");
    assert(entry.term >= this.lastTerm, "entry terms must not decrease");
    this.#entries.push(entry);
    this.#bytes += entryBytes(entry);
  }
}
