/** Writes the proto3 wire format; protobuf.ts says which field is written how. */

import { copyBytes } from "../../../base/bytes.ts";
import { highHalf, lowHalf } from "../../../base/halves.ts";

/** Bytes of a length as varint. */
function varintBytes(length: number): number {
  let bytes = 1;
  for (let rest = length; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}

const scratchBytes = 4096;
/** A scratch that one large message made larger is not kept. */
const scratchBytesMax = 256 * 1024;

/** A growing buffer, used again for the next message: `take` gives a copy of what was written and starts anew. */
export class Writer {
  private data = Buffer.allocUnsafeSlow(scratchBytes);
  private at = 0;

  take(): Buffer {
    const bytes = Buffer.allocUnsafe(this.at);
    copyBytes(this.data, 0, this.at, bytes, 0);
    this.reset();
    return bytes;
  }

  /** Bytes written so far. */
  get length(): number {
    return this.at;
  }

  /** Holds what was written, and more behind it. Valid until the next write. */
  get buffer(): Buffer {
    return this.data;
  }

  /** Forgets what was written. */
  reset(): void {
    this.at = 0;
    if (this.data.length > scratchBytesMax) this.data = Buffer.allocUnsafeSlow(scratchBytes);
  }

  /** Begins a length-delimited message; `close` of the result ends it. */
  open(): number {
    this.room(1);
    return ++this.at;
  }

  /** Puts the length of what was written since `start` in front of it. One byte was left for it, mostly enough. */
  close(start: number): void {
    const length = this.at - start;
    if (length < 0x80) {
      this.data[start - 1] = length;
      return;
    }
    const more = varintBytes(length) - 1;
    this.room(more);
    this.data.copyWithin(start + more, start, this.at);
    this.at = start - 1;
    this.uint32(length);
    this.at += length;
  }

  private room(size: number): void {
    if (this.at + size <= this.data.length) return;
    const grown = Buffer.allocUnsafe(Math.max(this.data.length * 2, this.at + size));
    this.data.copy(grown, 0, 0, this.at);
    this.data = grown;
  }

  uint32(value: number): void {
    this.room(5);
    let rest = value >>> 0;
    while (rest > 0x7f) {
      this.data[this.at++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.data[this.at++] = rest;
  }

  uint64(value: bigint): void {
    this.room(10);
    let low = lowHalf(value);
    let high = highHalf(value);
    while (high > 0 || low > 0x7f) {
      this.data[this.at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.data[this.at++] = low;
  }

  int64(value: number): void {
    if (value < 0) {
      this.uint64(BigInt(value));
      return;
    }
    this.room(10);
    let rest = value;
    while (rest > 0x7f) {
      this.data[this.at++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    this.data[this.at++] = rest;
  }

  bytes(value: Uint8Array): void {
    this.uint32(value.length);
    this.raw(value);
  }

  /** A text as UTF-8, with its length: behind as many bytes as that takes, if this can be told before. */
  text(value: string): void {
    const lengthBytes = varintBytes(value.length);
    const most = value.length * 3;
    if (varintBytes(most) > lengthBytes) {
      const length = Buffer.byteLength(value);
      this.uint32(length);
      this.room(length);
      this.at += this.data.write(value, this.at, length, "utf8");
      return;
    }
    // With all the room that uint32 asks for: if it had to grow the buffer, the text behind it would be left behind.
    this.room(5 + most);
    const start = this.at;
    const length = this.data.write(value, start + lengthBytes, most, "utf8");
    this.uint32(length);
    this.at += length;
  }

  /** The bytes of a latin1 string, with their length. */
  latin1(value: string): void {
    this.uint32(value.length);
    this.room(value.length);
    this.at += this.data.write(value, this.at, "latin1");
  }

  /** Bytes as they are, without a length. */
  raw(value: Uint8Array): void {
    this.room(value.length);
    this.data.set(value, this.at);
    this.at += value.length;
  }
}
