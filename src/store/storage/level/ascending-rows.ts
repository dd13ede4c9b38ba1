/**
 * Rows whose keys have one length and come in ascending order, as those of history do. To keep one costs a copy of its key: a Map would
 * take a string, its hash, and the way back to bytes.
 */
export class AscendingRows {
  readonly #keyBytes: number;
  /** One behind the other. */
  #keys = Buffer.alloc(0);
  /** Null: deleted. */
  readonly #values: (Uint8Array | null)[] = [];

  constructor(options: { readonly keyBytes: number }) {
    this.#keyBytes = options.keyBytes;
  }

  get length(): number {
    return this.#values.length;
  }

  /** False: the key has another length, or is not above all that are here. */
  add(key: Uint8Array, value: Uint8Array | null): boolean {
    const { length } = this;
    if (key.length !== this.#keyBytes || (length > 0 && this.#compare(key, length - 1) <= 0)) return false;
    const at = length * this.#keyBytes;
    if (at === this.#keys.length) this.#keys = Buffer.concat([this.#keys], 2 * at + this.#keyBytes);
    this.#keys.set(key, at);
    this.#values.push(value);
    return true;
  }

  /** Undefined: not here. */
  get(key: Uint8Array): Uint8Array | null | undefined {
    if (key.length !== this.#keyBytes) return undefined;
    for (let low = 0, high = this.length; low < high; ) {
      const middle = (low + high) >>> 1;
      const order = this.#compare(key, middle);
      if (order === 0) return this.#values[middle];
      if (order < 0) high = middle;
      else low = middle + 1;
    }
    return undefined;
  }

  key(row: number): Uint8Array {
    return this.#keys.subarray(row * this.#keyBytes, (row + 1) * this.#keyBytes);
  }

  value(row: number): Uint8Array | null {
    return this.#values[row] ?? null;
  }

  #compare(key: Uint8Array, row: number): number {
    const keys = this.#keys;
    for (let i = 0, at = row * key.length; i < key.length; i++, at++) {
      if (key[i] !== keys[at]) return key[i]! - keys[at]!;
    }
    return 0;
  }
}
