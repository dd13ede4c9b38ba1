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

export class KnownHead {
  readonly head: RequestHead;
  /** Without the digits of the length, with the empty line. */
  readonly #bytes: Uint8Array;
  /** Where the digits belong; negative without that field. */
  readonly #lengthAt: number;

  /** `block` is every line with its end. Null: not for us. */
  static read(block: string): KnownHead | null {
    const head = readHead(block);
    return head === null ? null : new KnownHead(head, block);
  }

  private constructor(head: RequestHead, block: string) {
    this.head = head;
    const length = lengthField.exec(block);
    this.#lengthAt = length === null ? -1 : length.index + length[1]!.length;
    // Not left in Node's pool: each connection would keep 64 KiB of it.
    this.#bytes = new Uint8Array(Buffer.from(`${block.replace(lengthField, "$1")}\r\n`, "latin1"));
  }

  /** Null unless these fields and the empty line stand in `request` from `fieldsAt` on. The body need not be there yet. */
  bodyIn(request: Uint8Array, fieldsAt: number): BodyPlace | null {
    const known = this.#bytes;
    const lengthAt = this.#lengthAt;
    let at = fieldsAt;
    let length = 0;
    for (let i = 0; i < known.length; i++) {
      if (i === lengthAt) {
        const first = at;
        for (; at < request.length && isDigit(request[at]!); at++) length = length * 10 + request[at]! - zero;
        if (at === first || at - first > digitsMax) return null;
      }
      if (at >= request.length || request[at++] !== known[i]) return null;
    }
    return { from: at, to: at + length };
  }
}

function isDigit(byte: number): boolean {
  return byte >= zero && byte <= zero + 9;
}
