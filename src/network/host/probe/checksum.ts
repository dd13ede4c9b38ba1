/** The checksum of IP and what it carries (RFC 1071): the complement of the sum of 16-bit words, carries added back. */

/** Over several pieces as if they were one; each but the last has an even length. */
export function internetChecksum(...pieces: readonly Buffer[]): number {
  let sum = 0;
  for (const piece of pieces) {
    const even = piece.length & ~1;
    for (let at = 0; at < even; at += 2) sum += (piece[at]! << 8) | piece[at + 1]!;
    if (even < piece.length) sum += piece[even]! << 8;
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
