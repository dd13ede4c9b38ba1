/**
 * The `kvs` of a range response, encoded while they are read: chunks of a RangeResponse that are never joined. Bytes go from the stored row
 * into the chunk, without a message in between. A chunk that an earlier list has encoded is used again (chunk-cache.ts):
 *
 *     cached  [a b c d] [e f g h]        c was written since
 *     result  [a b c' d] [e f g h]       a and b are copied, c' and d are read, and the second chunk is shared
 */
import { asBuffer, copyBytes, emptyBytes } from "../../../base/bytes.ts";
import { KeyValue } from "../wire/messages.ts";
import type { Chunk, ChunkCache } from "./chunk-cache.ts";
import type { Kept } from "./recent.ts";
import { withoutValue } from "./record.ts";
import { RowScan } from "./row-scan.ts";

/** Tag of RangeResponse.kvs: field 2, length-delimited. */
const kvsTag = 0x12;
/** Tag and a length of five bytes. */
const headBytesMax = 6;
/** Large enough that few chunks are made, small enough that making one costs little. */
const chunkBytes = 64 * 1024;
/** Most ranges are small, so the first chunk grows from this size. */
const firstBytes = 1024;
/** Fewer rows are read again. */
const cachedRowsMin = 4;
const noBytes = asBuffer(emptyBytes);

export interface KvPiecesModules {
  /** The put at a position. It needs to stay valid only until the next call. */
  readonly read: (main: number, sub: number) => Kept;
  /** For responses with the same `keysOnly`. */
  readonly cache: ChunkCache;
}

export class KvPieces {
  private readonly keysOnly: boolean;
  private readonly modules: KvPiecesModules;
  private readonly scan = new RowScan();
  private done: Uint8Array[] = [];
  /** The open chunk. */
  private buffer: Buffer = noBytes;
  private length = 0;
  private rows: number[] = [];
  private nextBytes = firstBytes;
  /** A cached chunk that begins with the latest rows, and how many numbers of its `rows` those are. They follow the open chunk. */
  private match: Chunk | undefined;
  private matched = 0;

  constructor(options: { readonly keysOnly: boolean }, modules: KvPiecesModules) {
    this.keysOnly = options.keysOnly;
    this.modules = modules;
  }

  /** Adds the put at a position. Returns the bytes that it takes. */
  add(main: number, sub: number): number {
    if (this.match !== undefined && !this.isNext(this.match, main, sub)) this.endMatch();
    // A chunk is not ended early for a cached one, or chunks would get ever smaller.
    const mayEnd = this.length === 0 || this.length >= chunkBytes / 2;
    if (this.match === undefined && mayEnd) {
      const cached = this.modules.cache.find(main, sub);
      if (cached !== undefined && this.isNext(cached, main, sub)) this.match = cached;
    }
    return this.match === undefined ? this.read(main, sub) : this.extendMatch(this.match);
  }

  /** The chunks since the last call. They may be shared with other responses, and must not be changed. */
  take(): Uint8Array[] {
    this.endMatch();
    this.close();
    const done = this.done;
    this.done = [];
    return done;
  }

  private isNext({ rows }: Chunk, main: number, sub: number): boolean {
    return rows[this.matched] === main && rows[this.matched + 1] === sub;
  }

  private extendMatch({ rows, bytes }: Chunk): number {
    const start = this.matched === 0 ? 0 : rows[this.matched - 1]!;
    this.matched += 3;
    const end = rows[this.matched - 1]!;
    if (this.matched === rows.length) {
      this.close();
      this.done.push(bytes);
      this.match = undefined;
      this.matched = 0;
    }
    return end - start;
  }

  /** The cached chunk continues with other rows. Those that did match begin a new chunk. */
  private endMatch(): void {
    if (this.match === undefined) return;
    const { rows, bytes } = this.match;
    const length = rows[this.matched - 1]!;
    this.close();
    this.reserve(length);
    this.length = asBuffer(bytes).copy(this.buffer, 0, 0, length);
    this.rows = rows.slice(0, this.matched);
    this.match = undefined;
    this.matched = 0;
  }

  private read(main: number, sub: number): number {
    const kept = this.modules.read(main, sub);
    const row = asBuffer(kept instanceof Uint8Array ? kept : this.encode(kept.kv));
    const scan = this.scan;
    scan.scan(row);
    const cutFrom = this.keysOnly ? scan.valueField : scan.kvEnd;
    const cutTo = this.keysOnly ? scan.valueTo : scan.kvEnd;
    const length = scan.kvEnd - (cutTo - cutFrom);
    this.reserve(headBytesMax + length);
    const buffer = this.buffer;
    let at = this.length;
    buffer[at++] = kvsTag;
    let rest = length;
    for (; rest > 0x7f; rest >>>= 7) buffer[at++] = (rest & 0x7f) | 0x80;
    buffer[at++] = rest;
    copyBytes(row, 0, cutFrom, buffer, at);
    copyBytes(row, cutTo, scan.kvEnd, buffer, at + cutFrom);
    this.length = at + length;
    this.rows.push(main, sub, this.length);
    return length;
  }

  private encode(kv: KeyValue): Uint8Array {
    return KeyValue.encode(this.keysOnly ? withoutValue(kv) : kv);
  }

  /** Makes room in the open chunk, or begins the next. */
  private reserve(bytes: number): void {
    if (this.length + bytes <= this.buffer.length) return;
    if (this.length + bytes > chunkBytes) this.close();
    const buffer = Buffer.allocUnsafe(Math.max(this.nextBytes, this.length + bytes));
    this.buffer.copy(buffer, 0, 0, this.length);
    this.buffer = buffer;
    this.nextBytes = Math.min(chunkBytes, 4 * buffer.length);
  }

  private close(): void {
    if (this.length === 0) return;
    const bytes = this.buffer.subarray(0, this.length);
    if (this.rows.length >= 3 * cachedRowsMin) this.modules.cache.add({ bytes, rows: this.rows });
    this.done.push(bytes);
    this.buffer = noBytes;
    this.length = 0;
    this.rows = [];
  }
}
