/**
 * Reads what ByteWriter wrote, from bytes that may be damaged. Every read is checked against the end; a failure throws
 * ByteReaderError, which each codec turns into its own error, so that it never leaves a codec.
 */

import { asBuffer, countLE, uint32LE } from "../../../base/bytes.ts";
import { ofHalves } from "../../../base/halves.ts";

/** The bytes cannot be what they should be; `offset` is where. Caught by every codec. */
export class ByteReaderError extends Error {
  override readonly name = "ByteReaderError";
  readonly offset: number;
  constructor(message: string, offset: number) {
    super(message);
    this.offset = offset;
  }
}

export class ByteReader {
  private readonly data: Buffer;
  private at = 0;

  constructor(bytes: Uint8Array) {
    this.data = asBuffer(bytes);
  }

  get remaining(): number {
    return this.data.length - this.at;
  }

  u8(): number {
    return this.data[this.take(1)]!;
  }

  u16(): number {
    return this.data.readUInt16LE(this.take(2));
  }

  u32(): number {
    return uint32LE(this.data, this.take(4));
  }

  /** A count: refuses what is not a safe integer. */
  u64(): number {
    const at = this.take(8);
    const value = countLE(this.data, at);
    if (value > Number.MAX_SAFE_INTEGER) this.fail("count is too large");
    return value;
  }

  id(): bigint {
    const at = this.take(8);
    return ofHalves(uint32LE(this.data, at + 4), uint32LE(this.data, at));
  }

  /** The next `length` bytes: a view, not a copy. */
  raw(length: number): Buffer {
    const at = this.take(length);
    return this.data.subarray(at, at + length);
  }

  /** A 32-bit length and that many bytes: a view, not a copy. */
  bytes(): Buffer {
    return this.raw(this.u32());
  }

  text(): string {
    return this.bytes().toString("utf8");
  }

  boolean(): boolean {
    const value = this.u8();
    if (value > 1) this.fail("boolean is neither 0 nor 1");
    return value === 1;
  }

  /** A count of items that take at least `itemBytes` each: refuses one that the rest cannot hold. */
  count(itemBytes: number): number {
    const count = this.u32();
    if (count * itemBytes > this.remaining) this.fail("list length exceeds the frame");
    return count;
  }

  /** The rest, as a view. */
  rest(): Buffer {
    return this.raw(this.remaining);
  }

  /** Refuses bytes after the last field. */
  end(): void {
    if (this.remaining !== 0) this.fail("unexpected trailing bytes");
  }

  fail(message: string): never {
    throw new ByteReaderError(message, this.at);
  }

  private take(count: number): number {
    if (count > this.remaining) this.fail("unexpected end of data");
    const at = this.at;
    this.at += count;
    return at;
  }
}
