/**
 * The header fields that a client sent last. Its next request mostly has the same, byte for byte but for the length of the body, and to
 * compare them takes a small part of the time that reading them does. Never shared between connections: how long a comparison takes would
 * tell one client of another's password.
 */
import { type RequestHead, readHead } from "./request-head.ts";

/** Where the body of a request stands. */
export interface BodyPlace {
  readonly from: number;
  readonly to: number;
}

const lengthField = /^(content-length:[\t ]*)\d+/im;
const zero = 0x30;
/** As request-head.ts allows. */
const digitsMax = 9;
/** Fewer bytes are compared here, without a call of Node. */
const shortBytesMax = 16;

export class KnownHead {
  readonly head: RequestHead;
  /** What stands before the digits of the length; without that field, all of it and the empty line. */
  readonly #front: Buffer;
  /** What stands behind them, with the empty line; null without that field. */
  readonly #back: Buffer | null;

  /** `block` is every line with its end. Null: not for us. */
  static read(block: string): KnownHead | null {
    const head = readHead(block);
    return head === null ? null : new KnownHead(head, block);
  }

  private constructor(head: RequestHead, block: string) {
    this.head = head;
    const length = lengthField.exec(block);
    const whole = `${block}\r\n`;
    this.#front = ownBytes(length === null ? whole : whole.slice(0, length.index + length[1]!.length));
    this.#back = length === null ? null : ownBytes(whole.slice(length.index + length[0].length));
  }

  /** Null unless these fields and the empty line stand in `request` from `fieldsAt` on. The body need not be there yet. */
  bodyIn(request: Buffer, fieldsAt: number): BodyPlace | null {
    if (!standsAt(this.#front, request, fieldsAt)) return null;
    const first = fieldsAt + this.#front.length;
    if (this.#back === null) return { from: first, to: first };
    let at = first;
    let length = 0;
    for (; at < request.length && isDigit(request[at]!); at++) length = length * 10 + request[at]! - zero;
    if (at === first || at - first > digitsMax || !standsAt(this.#back, request, at)) return null;
    const from = at + this.#back.length;
    return { from, to: from + length };
  }
}

/** Not in Node's pool: each connection would keep 64 KiB of it. */
function ownBytes(text: string): Buffer {
  return Buffer.alloc(text.length, text, "latin1");
}

function standsAt(known: Buffer, request: Buffer, at: number): boolean {
  const end = at + known.length;
  if (end > request.length) return false;
  if (known.length > shortBytesMax) return known.compare(request, at, end) === 0;
  for (let i = 0; i < known.length; i++) if (request[at + i] !== known[i]) return false;
  return true;
}

function isDigit(byte: number): boolean {
  return byte >= zero && byte <= zero + 9;
}
