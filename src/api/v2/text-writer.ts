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
/** By byte: 1 where a text that has it is left to `goString`. */
const special = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte < 0x80 && goString(String.fromCharCode(byte)).length === 3 ? 0 : 1,
);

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
    const start = this.#length;
    this.#room(1)[this.#length++] = quote;
    if (text.length <= shortTextMax ? this.#plainShort(text) : this.#plainLong(text)) {
      this.#room(1)[this.#length++] = quote;
      return this;
    }
    this.#length = start;
    return this.text(goString(text));
  }

  /** Writes it as it is; false if that will not do. */
  #plainShort(text: string): boolean {
    const buffer = this.#room(text.length);
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code >= 0x80 || special[code] === 1) return false;
      buffer[this.#length++] = code;
    }
    return true;
  }

  #plainLong(text: string): boolean {
    let at = this.#length;
    this.text(text);
    const buffer = this.#buffer;
    const end = this.#length;
    while (at < end && special[buffer[at]!] === 0) at++;
    return at === end;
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
