/**
 * Writes text as UTF-8 into a buffer that is used again. An answer has some forty parts: joined as strings they are as many objects, and are
 * copied twice more before they are bytes. Where it can, it moves and looks at several bytes at a time.
 */
import { isUtf8 } from "node:buffer";
import { utf8 } from "../../../base/bytes.ts";
import { goString } from "./go-json.ts";

const usualBytes = 4096;
/** A buffer that one large text made larger than this is not kept. */
const keptBytesMax = 256 * 1024;
const smallCountMax = 0x7fff_ffff;
const quote = 0x22;
const zero = 0x30;
/** By character of ASCII: what stands for it between quotes. */
const escapes = Array.from({ length: 0x80 }, (_, byte) => goString(String.fromCharCode(byte)).slice(1, -1));
/** By byte: whether it stands for itself there. */
const isPlain = Uint8Array.from({ length: 256 }, (_, byte) => (escapes[byte]?.length === 1 ? 1 : 0));
/** The same in valid UTF-8. Beyond ASCII only U+2028 and U+2029 are escaped: E2 80 A8 and A9. */
const isPlainInUtf8 = isPlain.map((plain, byte) => (byte >= 0x80 && byte !== 0xe2 ? 1 : plain));
/** `\u003c` */
const escapeBytesMax = 6;

/** ASCII that is written again and again, eight bytes to a number. Eight bytes of ASCII are never a NaN, which might not be copied as it is. */
export interface Phrase {
  readonly length: number;
  readonly words: readonly number[];
}

export function phrase(text: string): Phrase {
  const bytes = Buffer.alloc(Math.ceil(text.length / 8) * 8, " ");
  bytes.write(text, "ascii");
  const words: number[] = [];
  for (let at = 0; at < bytes.length; at += 8) words.push(bytes.readDoubleLE(at));
  return { length: text.length, words };
}

export class TextWriter {
  #buffer = Buffer.allocUnsafeSlow(usualBytes);
  #view = new DataView(this.#buffer.buffer);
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
    if (this.#buffer.length > keptBytesMax) this.#use(Buffer.allocUnsafeSlow(usualBytes));
    return bytes;
  }

  phrase({ length, words }: Phrase): this {
    this.#room(8 * words.length);
    const view = this.#view;
    const start = this.#length;
    for (let i = 0; i < words.length; i++) view.setFloat64(start + 8 * i, words[i]!, true);
    this.#length = start + length;
    return this;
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

  /** As `goString` has it. For short texts, such as paths. */
  quoted(text: string): this {
    const buffer = this.#room(text.length + 2);
    let end = this.#length;
    buffer[end++] = quote;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code >= 0x80 || isPlain[code] === 0) return this.text(goString(text));
      buffer[end++] = code;
    }
    buffer[end++] = quote;
    this.#length = end;
    return this;
  }

  /** The same of a text in UTF-8. What is no UTF-8 becomes the replacement character. */
  quotedBytes(text: Uint8Array): this {
    const from = this.#quote().#length;
    const to = this.bytes(text).#length;
    const view = this.#view;
    let at = from;
    while (at + 4 <= to && arePlain(view.getInt32(at, true))) at += 4;
    this.#length = at;
    return this.#escaped(text, at - from, isPlain).#quote();
  }

  /** The rest of `text`, which does not begin within a character. There is room for it without escapes. */
  #escaped(text: Uint8Array, from: number, plain: Uint8Array): this {
    let buffer = this.#buffer;
    let end = this.#length;
    for (let at = from; at < text.length; at++) {
      const byte = text[at]!;
      if (plain[byte] === 1) {
        buffer[end++] = byte;
        continue;
      }
      this.#length = end;
      if (byte >= 0x80 && plain === isPlain) return this.#escapedUtf8(text.subarray(at));
      buffer = this.#room(escapeBytesMax + text.length - at);
      if (byte < 0x80) this.ascii(escapes[byte]!);
      else if (text[at + 1] === 0x80 && (text[at + 2]! | 1) === 0xa9) {
        at += 2;
        this.ascii(text[at] === 0xa8 ? "\\u2028" : "\\u2029");
      } else buffer[this.#length++] = byte;
      end = this.#length;
    }
    this.#length = end;
    return this;
  }

  #escapedUtf8(text: Uint8Array): this {
    const valid = isUtf8(text) ? text : utf8.encode(utf8.decode(text));
    this.#room(valid.length);
    return this.#escaped(valid, 0, isPlainInUtf8);
  }

  #quote(): this {
    this.#room(1)[this.#length++] = quote;
    return this;
  }

  #room(bytes: number): Buffer<ArrayBuffer> {
    if (this.#length + bytes > this.#buffer.length) this.#grow(this.#length + bytes);
    return this.#buffer;
  }

  #grow(bytes: number): void {
    const grown = Buffer.allocUnsafeSlow(Math.max(bytes + usualBytes, 2 * this.#buffer.length));
    this.#buffer.copy(grown, 0, 0, this.#length);
    this.#use(grown);
  }

  #use(buffer: Buffer<ArrayBuffer>): void {
    this.#buffer = buffer;
    this.#view = new DataView(buffer.buffer);
  }
}

/**
 * Whether four bytes all stand for themselves. Taking n from each sets the highest bit of one if any is below n; so a byte of
 * some value is found by making it 0 and taking 1. `"` and `&` differ in one bit, as `<` and `>` do.
 */
function arePlain(bytes: number): boolean {
  const controls = bytes - 0x20202020;
  const quotes = ((bytes | 0x04040404) ^ 0x26262626) - 0x01010101;
  const angles = ((bytes | 0x02020202) ^ 0x3e3e3e3e) - 0x01010101;
  const backslashes = (bytes ^ 0x5c5c5c5c) - 0x01010101;
  return ((bytes | controls | quotes | angles | backslashes) & 0x80808080) === 0;
}
