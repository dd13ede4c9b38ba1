/**
 * Writes text as UTF-8 into a buffer that is used again. An answer has some forty parts: joined as strings they are as many objects, and are
 * copied twice more before they are bytes.
 */
import { goString } from "./go-json.ts";

const usualBytes = 4096;
/** A buffer that one large text made larger than this is not kept. */
const keptBytesMax = 256 * 1024;
/** Shorter texts, as most keys are, are copied without a call of Node's encoder. The limit is an estimate. */
const shortTextMax = 24;
const smallCountMax = 0x7fff_ffff;
const quote = 0x22;
const zero = 0x30;
/** By character of ASCII: what stands for it between quotes. */
const escapes = Array.from({ length: 0x80 }, (_, byte) => goString(String.fromCharCode(byte)).slice(1, -1));
/** By byte of UTF-8: how many more it takes there. */
const growth = Uint8Array.from({ length: 256 }, (_, byte) => (escapes[byte]?.length ?? 1) - 1);
/** All that is escaped beyond ASCII. */
const rare = /[\u2028\u2029\p{Surrogate}]/u;

export class TextWriter {
  #buffer = Buffer.allocUnsafeSlow(usualBytes);
  #length = 0;

  /** Forgets what was written: a text that failed half way must not become part of the next, which is for somebody else. */
  begin(): this {
    this.#length = 0;
    return this;
  }

  /** What was written, valid until the next write; begins anew. */
  take(): Buffer {
    const bytes = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    if (this.#buffer.length > keptBytesMax) this.#buffer = Buffer.allocUnsafeSlow(usualBytes);
    return bytes;
  }

  /** A few characters, all of them ASCII. */
  ascii(text: string): this {
    const buffer = this.#room(text.length);
    let end = this.#length;
    for (let at = 0; at < text.length; at++) buffer[end++] = text.charCodeAt(at);
    this.#length = end;
    return this;
  }

  text(text: string): this {
    const bytesMax = text.length < usualBytes ? 3 * text.length : Buffer.byteLength(text);
    this.#length += this.#room(bytesMax).write(text, this.#length);
    return this;
  }

  bytes(bytes: Uint8Array): this {
    this.#room(bytes.length).set(bytes, this.#length);
    this.#length += bytes.length;
    return this;
  }

  /** In decimal. */
  integer(value: number): this {
    if (value < 0 || value > smallCountMax) return this.ascii(`${value}`);
    let digits = 1;
    for (let rest = value | 0; rest >= 10; rest = (rest / 10) | 0) digits++;
    const buffer = this.#room(digits);
    const start = this.#length;
    for (let at = start + digits - 1, rest = value | 0; at >= start; at--, rest = (rest / 10) | 0)
      buffer[at] = zero + (rest % 10);
    this.#length += digits;
    return this;
  }

  /** As `goString` has it. */
  quoted(text: string): this {
    if (text.length <= shortTextMax && isPlain(text)) return this.#quote().ascii(text).#quote();
    const from = this.#quote().#length;
    const isAscii = this.text(text).#length - from === text.length;
    if (isAscii || !rare.test(text)) return this.#escape(from).#quote();
    this.#length = from - 1;
    return this.text(goString(text));
  }

  #quote(): this {
    this.#room(1)[this.#length++] = quote;
    return this;
  }

  /** What was written since `from`, in its place: from the end, so that nothing is overwritten before it is read. */
  #escape(from: number): this {
    let read = this.#length;
    const more = growthOf(this.#buffer, from, read);
    const buffer = this.#room(more);
    this.#length += more;
    for (let write = this.#length; write > read; ) {
      const byte = buffer[--read]!;
      if (growth[byte] === 0) buffer[--write] = byte;
      else for (let at = growth[byte]!; at >= 0; at--) buffer[--write] = escapes[byte]!.charCodeAt(at);
    }
    return this;
  }

  #room(bytes: number): Buffer {
    if (this.#length + bytes > this.#buffer.length) this.#grow(this.#length + bytes);
    return this.#buffer;
  }

  #grow(bytes: number): void {
    const grown = Buffer.allocUnsafeSlow(Math.max(bytes + usualBytes, 2 * this.#buffer.length));
    this.#buffer.copy(grown, 0, 0, this.#length);
    this.#buffer = grown;
  }
}

/** ASCII that needs no escapes. */
function isPlain(text: string): boolean {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code >= 0x80 || growth[code] !== 0) return false;
  }
  return true;
}

function growthOf(bytes: Uint8Array, from: number, to: number): number {
  let sum = 0;
  for (let at = from; at < to; at++) sum += growth[bytes[at]!]!;
  return sum;
}
