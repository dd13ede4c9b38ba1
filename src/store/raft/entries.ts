/**
 * A batch of log entries as bytes. A command is written into a batch when it is proposed. Raft, the write-ahead log, the peer
 * connections and the state machine then pass the batch on, and read it through a cursor, so an entry has no object of its own.
 *
 *     u64 term | u64 index | u8 type | u32 length | data        little-endian, as in an append (docs/internals/format-peer.md)
 *
 * The indexes of a batch are consecutive. Proposals are entries whose term and index are still 0.
 */
import { assert } from "../../base/assert.ts";
import { asBuffer, copyBytes, countLE, setCountLE, setUint32LE, uint32LE } from "../../base/bytes.ts";
import { Index, Term } from "../../base/ids.ts";
import type { Entry, EntryId } from "./entry.ts";

/** The position in this list is the type's byte. */
export const entryTypes: readonly Entry["type"][] = ["normal", "configuration", "empty"];

const indexAt = 8;
const typeAt = 16;
const lengthAt = 17;
const headerBytes = 21;
/** What an entry counts for in the byte limits, besides its data. */
const overheadBytes = 32;

/** Adjacent entries in one buffer; never empty. */
export interface EntryBlock {
  readonly buffer: Buffer;
  readonly start: number;
  /** Where the last entry starts. */
  readonly last: number;
  readonly end: number;
  readonly length: number;
}

/** Immutable, apart from `numbered`. Slices share the bytes. */
export class Entries implements Iterable<Entry> {
  static readonly none: Entries = new Entries([]);

  readonly blocks: readonly EntryBlock[];
  readonly length: number;
  /** The size that the byte limits count, which is more than the encoded size. */
  readonly bytes: number;

  constructor(blocks: readonly EntryBlock[]) {
    let length = 0;
    let bytes = 0;
    for (let i = 0; i < blocks.length; i++) {
      length += blocks[i]!.length;
      bytes += blockBytes(blocks[i]!);
    }
    this.blocks = blocks;
    this.length = length;
    this.bytes = bytes;
  }

  /** Copies entries or proposals. */
  static of(entries: Iterable<Pick<Entry, "type" | "data"> & Partial<EntryId>>): Entries {
    const list = [...entries];
    const sizes = list
      .map(({ data }) => headerBytes + data.length)
      .filter((size) => size < ownBufferBytesMin);
    const writer = new EntryWriter(
      Math.min(
        sharedBufferBytes,
        sizes.reduce((sum, size) => sum + size, 0),
      ),
    );
    for (const { type, data, index, term } of list) writer.add(type, asBuffer(data), index, term);
    return writer.take();
  }

  /** Takes bytes from a peer without copying them. Null unless they are exactly `length` consecutive entries. */
  static parse(buffer: Buffer, length: number): Entries | null {
    let last = 0;
    let end = 0;
    for (let i = 0; i < length; i++) {
      if (end + headerBytes > buffer.length || buffer[end + typeAt]! >= entryTypes.length) return null;
      const index = countLE(buffer, end + indexAt);
      if (Math.max(index, countLE(buffer, end)) > Number.MAX_SAFE_INTEGER) return null;
      if (i > 0 && index !== countLE(buffer, last + indexAt) + 1) return null;
      last = end;
      end = entryEnd(buffer, end);
    }
    if (end !== buffer.length) return null;
    return length === 0 ? Entries.none : new Entries([{ buffer, start: 0, last, end, length }]);
  }

  /** The batch must not be empty. */
  get firstIndex(): Index {
    return firstIndexOf(this.blocks[0]!);
  }

  get last(): EntryId | null {
    if (this.length === 0) return null;
    const { buffer, last } = this.blocks[this.blocks.length - 1]!;
    return { index: Index(countLE(buffer, last + indexAt)), term: Term(countLE(buffer, last)) };
  }

  /** By position; a negative one counts from the end. Takes linear time. */
  at(position: number): Entry | undefined {
    const from = position < 0 ? this.length + position : position;
    const [entry] = from < 0 ? [] : this.slice(from, from + 1);
    return entry;
  }

  cursor(): EntryCursor {
    return new EntryCursor(this.blocks);
  }

  /** Makes an object for each entry. Frequent paths use `cursor`. */
  *[Symbol.iterator](): Iterator<Entry> {
    for (const entry = this.cursor(); entry.next(); ) {
      yield { index: entry.index, term: entry.term, type: entry.type, data: entry.data };
    }
  }

  /** By position, as for an array, but neither may be negative. */
  slice(from: number, to: number = this.length): Entries {
    if (from === 0 && to >= this.length) return this;
    if (from >= Math.min(to, this.length)) return Entries.none;
    const blocks: EntryBlock[] = [];
    for (let i = 0, first = 0; i < this.blocks.length && first < to; first += this.blocks[i++]!.length) {
      const block = this.blocks[i]!;
      if (first + block.length > from) blocks.push(sliceBlock(block, from - first, to - first));
    }
    return new Entries(blocks);
  }

  concat(later: Entries): Entries {
    if (this.length === 0) return later;
    return later.length === 0 ? this : new Entries(this.blocks.concat(later.blocks));
  }

  /** The position of the first entry that passes the test, or -1. */
  findIndex(test: (entry: EntryCursor) => boolean): number {
    for (let entry = this.cursor(), i = 0; entry.next(); i++) if (test(entry)) return i;
    return -1;
  }

  /** For proposals, which have no indexes to keep consecutive. `keeps` is called once for each, in order. */
  filter(keeps: (proposal: EntryCursor) => boolean): Entries {
    let kept: boolean[] | null = null;
    for (let proposal = this.cursor(), i = 0; proposal.next(); i++) {
      if (keeps(proposal)) continue;
      kept ??= new Array<boolean>(this.length).fill(true);
      kept[i] = false;
    }
    return kept === null ? this : Entries.of([...this].filter((_, i) => kept[i]));
  }

  /** The longest prefix within `bytesMax`, but at least one entry if there is one. */
  within(bytesMax: number): Entries {
    if (this.bytes <= bytesMax) return this;
    let length = 0;
    for (let entry = this.cursor(), bytes = 0; entry.next(); length++) {
      bytes += entry.bytes;
      if (bytes > bytesMax) break;
    }
    return this.slice(0, Math.max(1, length));
  }

  /**
   * Turns proposals into entries by writing term and index in place. Code that still holds the proposals reads neither field.
   * Proposals that were numbered before, such as those of a duplicated message, are copied first.
   */
  numbered(firstIndex: Index, term: Term): Entries {
    const own = this.findIndex(isNumbered) === -1 ? this : Entries.of(this);
    for (let entry = own.cursor(), index: number = firstIndex; entry.next(); index++) {
      setCountLE(entry.buffer, entry.start - headerBytes, term);
      setCountLE(entry.buffer, entry.start - headerBytes + indexAt, index);
    }
    return own;
  }
}

/** The current entry of a batch. Call `next` first. */
export class EntryCursor implements Entry {
  /** The data is `buffer[start..end)`. */
  buffer!: Buffer;
  start = 0;
  end = 0;
  private readonly blocks: readonly EntryBlock[];
  private nextBlock = 0;
  private blockEnd = 0;

  constructor(blocks: readonly EntryBlock[]) {
    this.blocks = blocks;
  }

  /** False after the last entry. */
  next(): boolean {
    let at = this.end;
    if (at === this.blockEnd) {
      if (this.nextBlock === this.blocks.length) return false;
      const block = this.blocks[this.nextBlock++]!;
      this.buffer = block.buffer;
      this.blockEnd = block.end;
      at = block.start;
    }
    this.start = at + headerBytes;
    this.end = entryEnd(this.buffer, at);
    return true;
  }

  get term(): Term {
    return Term(countLE(this.buffer, this.start - headerBytes));
  }

  get index(): Index {
    return Index(countLE(this.buffer, this.start - headerBytes + indexAt));
  }

  get type(): Entry["type"] {
    return entryTypes[this.buffer[this.start - headerBytes + typeAt]!]!;
  }

  /** A new view at each call. */
  get data(): Buffer {
    return this.buffer.subarray(this.start, this.end);
  }

  /** The entry's part of `Entries.bytes`. */
  get bytes(): number {
    return this.end - this.start + overheadBytes;
  }
}

/** Data that is written straight into a batch, as a Buffer can be. */
export interface EntryData {
  readonly length: number;
  copy(target: Buffer, at: number): unknown;
}

/** From this size on an entry has a buffer of its own, so that a value that outlives the log keeps no other entries in memory. */
const ownBufferBytesMin = 4096;
const sharedBufferBytes = 64 * 1024;

/** Collects batches. Small entries share a buffer, also with those of earlier batches. */
export class EntryWriter {
  /** Entries since the last `take`. */
  length = 0;
  private readonly bufferBytes: number;
  private blocks: EntryBlock[] = [];
  private buffer: Buffer | null = null;
  /** The open block of `buffer`. */
  private start = 0;
  private last = 0;
  private end = 0;
  private open = 0;

  /** A smaller `bufferBytes` must hold each small entry. */
  constructor(bufferBytes: number = sharedBufferBytes) {
    this.bufferBytes = bufferBytes;
  }

  add(type: Entry["type"], data: EntryData, index = 0, term = 0): void {
    const size = headerBytes + data.length;
    if (size >= ownBufferBytesMin) {
      const buffer = Buffer.allocUnsafeSlow(size);
      writeEntry(buffer, 0, type, data, index, term);
      this.closeBlock();
      this.blocks.push({ buffer, start: 0, last: 0, end: size, length: 1 });
    } else {
      if (this.buffer === null || this.end + size > this.buffer.length) {
        this.closeBlock();
        // Not from Node's pool, whose other contents the log would keep in memory.
        this.buffer = Buffer.allocUnsafeSlow(this.bufferBytes);
        this.start = this.end = 0;
      }
      writeEntry(this.buffer, this.end, type, data, index, term);
      this.last = this.end;
      this.end += size;
      this.open++;
    }
    this.length++;
  }

  take(): Entries {
    this.closeBlock();
    const entries = new Entries(this.blocks);
    this.blocks = [];
    this.length = 0;
    return entries;
  }

  private closeBlock(): void {
    if (this.open === 0) return;
    const buffer = this.buffer!;
    this.blocks.push({ buffer, start: this.start, last: this.last, end: this.end, length: this.open });
    this.start = this.end;
    this.open = 0;
  }
}

export function firstIndexOf({ buffer, start }: EntryBlock): Index {
  return Index(countLE(buffer, start + indexAt));
}

/** The block's part of `Entries.bytes`. */
export function blockBytes({ start, end, length }: EntryBlock): number {
  return end - start + length * (overheadBytes - headerBytes);
}

/** Copies consecutive blocks into one. */
export function joinBlocks(blocks: readonly EntryBlock[]): EntryBlock {
  const buffer = Buffer.allocUnsafeSlow(blocks.reduce((sum, { start, end }) => sum + end - start, 0));
  let [last, end, length] = [0, 0, 0];
  for (const block of blocks) {
    copyBytes(block.buffer, block.start, block.end, buffer, end);
    last = end + block.last - block.start;
    end += block.end - block.start;
    length += block.length;
  }
  return { buffer, start: 0, last, end, length };
}

/** By position. `from` and `to` may lie outside the block, but at least one entry must lie between them. */
export function sliceBlock(block: EntryBlock, from: number, to: number): EntryBlock {
  if (from <= 0 && to >= block.length) return block;
  const { buffer } = block;
  const length = Math.min(to, block.length) - Math.max(from, 0);
  assert(length > 0, "a block must not be empty");
  const start = skipEntries(buffer, block.start, from);
  const last = to >= block.length ? block.last : skipEntries(buffer, start, length - 1);
  return { buffer, start, last, end: entryEnd(buffer, last), length };
}

function skipEntries(buffer: Buffer, start: number, count: number): number {
  let at = start;
  for (let i = 0; i < count; i++) at = entryEnd(buffer, at);
  return at;
}

function entryEnd(buffer: Buffer, at: number): number {
  return at + headerBytes + uint32LE(buffer, at + lengthAt);
}

function isNumbered(entry: EntryCursor): boolean {
  return entry.index !== 0;
}

function writeEntry(
  buffer: Buffer,
  at: number,
  type: Entry["type"],
  data: EntryData,
  index: number,
  term: number,
): void {
  setCountLE(buffer, at, term);
  setCountLE(buffer, at + indexAt, index);
  buffer[at + typeAt] = entryTypes.indexOf(type);
  setUint32LE(buffer, at + lengthAt, data.length);
  data.copy(buffer, at + headerBytes);
}
