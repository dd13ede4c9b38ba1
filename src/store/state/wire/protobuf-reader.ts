/** Reads the proto3 wire format; protobuf.ts says which field is read how. */
import { asBuffer, emptyBytes } from "../../../base/bytes.ts";
import { AgentError } from "../../../base/errors.ts";
import { ofHalves } from "../../../base/halves.ts";

/**
 * What to do when a message field that is not repeated occurs twice, or a oneof has several members. Encoders do not produce this.
 * - `merge`: as protobuf specifies. The occurrences of a message are merged, and only the last member of a oneof remains.
 * - `reject`: throw `wire.ambiguous`.
 * - `legacy`: for old log entries (store/state/ambiguous-txn.ts). The last occurrence of each field remains.
 */
export type Duplicates = "merge" | "reject" | "legacy";

type WireErrorCode = "wire.malformed" | "wire.cut" | "wire.ambiguous";

/** The bytes are not a message of the type they were read as, or end inside it; `offset` is where reading stopped. */
export class WireError extends AgentError<{ code: WireErrorCode; offset: number }> {
  override readonly name = "WireError";
  constructor(what: string, offset: number, code: WireErrorCode = "wire.malformed") {
    super(`malformed protobuf at byte ${offset}: ${what}`, { code, offset });
  }
}

export function isAmbiguous(error: unknown): boolean {
  return error instanceof WireError && error.code === "wire.ambiguous";
}

/** Messages inside messages; protobuf's own implementations stop at 100 too. */
const nestingMax = 100;
const maxSafe = BigInt(Number.MAX_SAFE_INTEGER);

/** A cursor over bytes. Every read checks its bounds; nothing is allocated from a length that is not there. */
export class Reader {
  private duplicates: Duplicates = "merge";
  private data: Uint8Array = emptyBytes;
  private from = 0;
  private at = 0;
  /** Of the innermost message that was entered. */
  private end = 0;
  private depth = 0;

  constructor(bytes: Uint8Array = emptyBytes) {
    this.reset(bytes);
  }

  /** Starts again, on other bytes. */
  reset(bytes: Uint8Array, duplicates: Duplicates = "merge", from = 0, to: number = bytes.length): void {
    this.data = bytes;
    this.duplicates = duplicates;
    this.from = this.at = from;
    this.end = to;
    this.depth = 0;
  }

  get input(): Uint8Array {
    return this.data;
  }

  /** The position in `input`. */
  get offset(): number {
    return this.at;
  }

  get done(): boolean {
    return this.at >= this.end;
  }

  /** Reads a length and ends the input after so many bytes. Returns the former end, for `leave`. */
  enter(): number {
    const length = this.length();
    if (++this.depth > nestingMax) this.fail(`messages are nested deeper than ${nestingMax}`);
    const end = this.end;
    this.end = this.at + length;
    return end;
  }

  leave(end: number): void {
    this.depth--;
    this.end = end;
  }

  /** Call it for each duplicate. */
  mergesDuplicate(): boolean {
    if (this.duplicates === "reject") this.fail("a field or oneof is set twice", "wire.ambiguous");
    return this.duplicates === "merge";
  }

  fail(what: string, code?: WireErrorCode): never {
    throw new WireError(what, this.at - this.from, code);
  }

  private cut(what: string): never {
    throw new WireError(what, this.at - this.from, "wire.cut");
  }

  /** A varint that is known to be small: enums, counts. Bits above 32 are dropped, as protobuf does for int32. */
  uint32(): number {
    let result = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.at >= this.end) this.cut("truncated varint");
      const byte = this.data[this.at++]!;
      if (shift < 28) result |= (byte & 0x7f) << shift;
      else if (shift === 28) result |= (byte & 0x0f) << 28;
      if (byte < 0x80) return result >>> 0;
    }
    return this.fail("varint is longer than 10 bytes");
  }

  /** A tag or a length: bits above 32 would make another one of it, so they are an error. */
  prefix(): number {
    const start = this.at;
    const value = this.uint32();
    const count = this.at - start;
    if (count > 5 || (count === 5 && this.data[this.at - 1]! > 0x0f)) this.fail("value exceeds 32 bits");
    return value;
  }

  /** All 64 bits, unsigned. */
  uint64(): bigint {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.at >= this.end) this.cut("truncated varint");
      const byte = this.data[this.at++]!;
      const bits = byte & 0x7f;
      if (shift <= 28) low |= bits << shift;
      // Four bits of the fifth byte are the lowest of the upper half; of the tenth one counts.
      if (shift === 28) high = bits >>> 4;
      else if (shift > 28) high |= bits << (shift - 32);
      if (byte < 0x80) return ofHalves(high, low);
    }
    return this.fail("varint is longer than 10 bytes");
  }

  /** A signed 64-bit value as a number, clamped to the safe range. */
  int64(): number {
    const start = this.at;
    let result = 0;
    let scale = 1;
    for (let count = 0; count < 7; count++) {
      if (this.at >= this.end) this.cut("truncated varint");
      const byte = this.data[this.at++]!;
      result += (byte & 0x7f) * scale;
      if (byte < 0x80) return result;
      scale *= 128;
    }
    this.at = start;
    const value = BigInt.asIntN(64, this.uint64());
    if (value > maxSafe) return Number.MAX_SAFE_INTEGER;
    return value < -maxSafe ? Number.MIN_SAFE_INTEGER : Number(value);
  }

  /** Length-delimited bytes: a view, not a copy. */
  bytes(): Uint8Array {
    const length = this.skipBytes();
    return length === 0 ? emptyBytes : this.data.subarray(this.at - length, this.at);
  }

  /** Steps over length-delimited bytes, and returns their length. */
  skipBytes(): number {
    const length = this.length();
    this.at += length;
    return length;
  }

  /** A text in UTF-8 with its length. */
  text(): string {
    const length = this.length();
    const start = this.at;
    this.at += length;
    return length === 0 ? "" : asBuffer(this.data).toString("utf8", start, this.at);
  }

  /** Skips the value of an unknown field. */
  skip(wireType: number): void {
    if (wireType === 0) this.uint64();
    else if (wireType === 1) this.advance(8);
    else if (wireType === 2) this.skipBytes();
    else if (wireType === 5) this.advance(4);
    else this.fail(`unsupported wire type ${wireType}`);
  }

  private length(): number {
    const length = this.prefix();
    if (length > this.end - this.at) this.cut("length exceeds the message");
    return length;
  }

  private advance(length: number): void {
    if (length > this.end - this.at) this.cut("truncated fixed-width value");
    this.at += length;
  }
}
