/**
 * CRC-32C (Castagnoli, reflected polynomial 0x82f63b78; RFC 3720 appendix B.4), eight bytes a step ("slicing by 8",
 * Kounavis and Berry 2005). Node's zlib.crc32 is the IEEE polynomial and cannot stand in. Measured on the two-core test
 * machine with 64-byte inputs: one byte a step 0.39 GB/s, four 0.75, eight 1.1, sixteen 1.1; so eight, in 8 KiB of tables.
 * Long inputs are read in words, which is 1.6 times as fast; for short ones the view of words costs more than it saves.
 */

const polynomial = 0x82f63b78;
const wordsBytesMin = 512;

/** Table `tN` advances the checksum by a byte that is followed by N more bytes of the same step. */
const t0 = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
  return crc;
});
const nextTable = (table: Int32Array): Int32Array => table.map((crc) => (crc >>> 8) ^ t0[crc & 255]!);
const t1 = nextTable(t0);
const t2 = nextTable(t1);
const t3 = nextTable(t2);
const t4 = nextTable(t3);
const t5 = nextTable(t4);
const t6 = nextTable(t5);
const t7 = nextTable(t6);

/**
 * The checksum of `bytes` continued from `previous`: `crc32c(crc32c(0, a), b)` is the checksum of a followed by b.
 * Unsigned 32 bits. Of a part from `from` to `to`, if these are given: cheaper than a view of it.
 */
export function crc32c(previous: number, bytes: Uint8Array, from = 0, to: number = bytes.length): number {
  let crc = ~previous;
  let at = from;
  if (to - from >= wordsBytesMin) {
    // Up to the first word, then words.
    for (const head = from + (-(bytes.byteOffset + from) & 3); at < head; at++)
      crc = t0[(crc ^ bytes[at]!) & 255]! ^ (crc >>> 8);
    const words = new Int32Array(bytes.buffer, bytes.byteOffset + at, ((to - at) >>> 3) * 2);
    crc = ofWords(crc, words);
    at += words.length * 4;
  }
  for (const end = to - 7; at < end; at += 8) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      t7[crc & 255]! ^
      t6[(crc >>> 8) & 255]! ^
      t5[(crc >>> 16) & 255]! ^
      t4[crc >>> 24]! ^
      t3[bytes[at + 4]!]! ^
      t2[bytes[at + 5]!]! ^
      t1[bytes[at + 6]!]! ^
      t0[bytes[at + 7]!]!;
  }
  for (; at < to; at++) crc = t0[(crc ^ bytes[at]!) & 255]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** An even number of words, as x64 and arm64 have them in memory: the lowest byte first. */
function ofWords(previous: number, words: Int32Array): number {
  let crc = previous;
  for (let at = 0; at < words.length; at += 2) {
    const first = crc ^ words[at]!;
    const second = words[at + 1]!;
    crc =
      t3[second & 255]! ^
      t2[(second >>> 8) & 255]! ^
      t1[(second >>> 16) & 255]! ^
      t0[second >>> 24]! ^
      t7[first & 255]! ^
      t6[(first >>> 8) & 255]! ^
      t5[(first >>> 16) & 255]! ^
      t4[first >>> 24]!;
  }
  return crc;
}
