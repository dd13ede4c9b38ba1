/**
 * Bytes: comparison, and the latin1 form in which keys live in memory. A latin1 string holds one byte per character,
 * compares bytewise with `<`, and is a Map and B-tree key without wrapping.
 */

export const emptyBytes: Uint8Array = new Uint8Array(0);

/** A view of `bytes` as a Buffer, without copying. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Up to this length a loop copies faster than a native call. */
const loopBytesMax = 64;

/** Copies a part of `source` without making a view of it. It must fit into `target`. */
export function copyBytes(source: Buffer, from: number, to: number, target: Uint8Array, at: number): void {
  if (to - from > loopBytesMax) source.copy(target, at, from, to);
  else for (let i = from; i < to; i++) target[at + i - from] = source[i]!;
}

/** The latin1 string with the same bytes. */
export function toLatin1(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("latin1");
}

/** The bytes of a latin1 string. */
export function fromLatin1(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** UTF-8 in both directions. */
export const utf8 = {
  encode: (text: string): Buffer => Buffer.from(text, "utf8"),
  decode: (bytes: Uint8Array): string => asBuffer(bytes).toString("utf8"),
};

/** Unsigned bytewise order: negative, zero or positive. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  return Buffer.compare(left, right);
}

export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && Buffer.compare(left, right) === 0;
}

/** The first key after all keys that start with `prefix`: etcd.md 4.2. All 0xff, or empty, gives one zero byte ("no end"). */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let i = prefix.length - 1; i >= 0; i--) {
    if (prefix[i]! < 0xff) {
      const end = Buffer.from(prefix.subarray(0, i + 1));
      end[i]! += 1;
      return end;
    }
  }
  return Buffer.from([0]);
}

/* Buffer's methods for numbers validate each argument, which is most of their cost. The callers of these have checked the bounds. */

export function setUint32BE(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

export function setUint32LE(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

export function uint32BE(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
}

export function uint32LE(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

const twoTo32 = 0x1_0000_0000;

/** A non-negative safe integer in eight bytes. */
export function setCountBE(bytes: Uint8Array, at: number, count: number): void {
  setUint32BE(bytes, at, count / twoTo32);
  setUint32BE(bytes, at + 4, count);
}

export function countBE(bytes: Uint8Array, at: number): number {
  return uint32BE(bytes, at) * twoTo32 + uint32BE(bytes, at + 4);
}

export function setCountLE(bytes: Uint8Array, at: number, count: number): void {
  setUint32LE(bytes, at, count);
  setUint32LE(bytes, at + 4, count < twoTo32 ? 0 : count / twoTo32);
}

/** A small count stays an integer for V8, which a product with 2^32 would not. */
export function countLE(bytes: Uint8Array, at: number): number {
  const high = uint32LE(bytes, at + 4);
  return high === 0 ? uint32LE(bytes, at) : high * twoTo32 + uint32LE(bytes, at);
}
