/**
 * Writes little-endian fields into one growing buffer: the records of the write-ahead log and the frames between members.
 * Give it the expected size and it allocates once.
 */
import { assert } from "../../../base/assert.ts";
import { asBuffer, copyBytes, setCountLE, setUint32LE } from "../../../base/bytes.ts";
import { highHalf, lowHalf } from "../../../base/halves.ts";

const idMax = 2n ** 64n - 1n;

export class ByteWriter {
  private buffer: Buffer;
  private used = 0;

  constructor(capacity = 256) {
    this.buffer = Buffer.allocUnsafe(capacity);
  }

  /** Bytes written so far. */
  get length(): number {
    return this.used;
  }

  get capacity(): number {
    return this.buffer.length;
  }

  /** Starts again at zero; what `view` returned before is overwritten. */
  reset(): void {
    this.used = 0;
  }

  /** What was written, without copying: valid until the next write or reset. */
  view(from = 0, to = this.used): Buffer {
    return this.buffer.subarray(from, to);
  }

  /** The buffer as it is now, with more behind what was written: for a look at it on the way. */
  get bytesSoFar(): Buffer {
    return this.buffer;
  }

  u8(value: number): this {
    const at = this.take(1);
    this.buffer[at] = value;
    return this;
  }

  u16(value: number): this {
    const at = this.take(2);
    this.buffer.writeUInt16LE(value, at);
    return this;
  }

  u32(value: number): this {
    assert(value >>> 0 === value, "the number must fit into 32 bits");
    const at = this.take(4);
    setUint32LE(this.buffer, at, value);
    return this;
  }

  /** A count that is known to be a safe integer, in eight bytes. */
  u64(value: number): this {
    assert(Number.isSafeInteger(value) && value >= 0, "a count must be a non-negative safe integer");
    const at = this.take(8);
    setCountLE(this.buffer, at, value);
    return this;
  }

  /** An id that uses all its 64 bits. */
  id(value: bigint): this {
    assert(value >= 0n && value <= idMax, "an id must be an unsigned 64-bit number");
    return this.u32(lowHalf(value)).u32(highHalf(value));
  }

  /** The bytes alone, without a length. */
  raw(bytes: Uint8Array): this {
    const at = this.take(bytes.length);
    this.buffer.set(bytes, at);
    return this;
  }

  /** As `raw`, for a part of `source`. */
  part(source: Buffer, from: number, to: number): this {
    const at = this.take(to - from);
    copyBytes(source, from, to, this.buffer, at);
    return this;
  }

  /** A 32-bit length and the bytes. */
  bytes(bytes: Uint8Array): this {
    return this.u32(bytes.length).raw(bytes);
  }

  /** A 32-bit length in bytes and the UTF-8 text. */
  text(text: string): this {
    return this.bytes(Buffer.from(text, "utf8"));
  }

  zeros(count: number): this {
    // Mostly padding of a few bytes, for which `fill` costs more than all else.
    for (let at = this.take(count); at < this.used; at++) this.buffer[at] = 0;
    return this;
  }

  /** Overwrites four bytes that were written before. */
  patchU32(at: number, value: number): void {
    assert(at + 4 <= this.used, "a patch must be within the written bytes");
    setUint32LE(this.buffer, at, value);
  }

  private take(count: number): number {
    const at = this.used;
    const end = at + count;
    if (end > this.buffer.length) {
      const grown = Buffer.allocUnsafe(Math.max(end, this.buffer.length * 2));
      asBuffer(this.buffer).copy(grown, 0, 0, at);
      this.buffer = grown;
    }
    this.used = end;
    return at;
  }
}
