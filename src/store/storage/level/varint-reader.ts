/** Reads leveldb's variable-length numbers. Whatever does not fit ends in NaN, which no caller takes for a number. */

export class VarintReader {
  readonly #bytes: Buffer;
  at: number;

  constructor(bytes: Buffer, at = 0) {
    this.#bytes = bytes;
    this.at = at;
  }

  get done(): boolean {
    return this.at >= this.#bytes.length;
  }

  /** A number below 2^53, or NaN. */
  number(): number {
    let value = 0;
    for (let factor = 1; factor < 2 ** 56; factor *= 128) {
      const byte = this.#bytes[this.at++];
      if (byte === undefined) return Number.NaN;
      value += (byte & 127) * factor;
      if (byte < 128) return Number.isSafeInteger(value) ? value : Number.NaN;
    }
    return Number.NaN;
  }

  /** A length and that many bytes, or null. */
  bytes(): Buffer | null {
    const length = this.number();
    return Number.isNaN(length) ? null : this.raw(length);
  }

  raw(length: number): Buffer | null {
    if (!(length <= this.#bytes.length - this.at)) return null;
    this.at += length;
    return this.#bytes.subarray(this.at - length, this.at);
  }
}
