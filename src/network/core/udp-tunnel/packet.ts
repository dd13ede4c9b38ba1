/**
 * What the udp backend needs of an IPv4 packet (flannel.md 4.3), read and changed in place. Packets are the kernel's or a
 * peer's: of any length, and of any content.
 */

/** Of a header without options. */
const headerBytesMin = 20;

const at = { version: 0, ttl: 8, checksum: 10, source: 12, destination: 16 } as const;

/** Bytes of the header; 0 if the first `length` bytes are not an IPv4 packet with a whole header. */
export function headerLength(packet: Uint8Array, length: number, start = 0): number {
  if (length < headerBytesMin || packet[start + at.version]! >> 4 !== 4) return 0;
  const bytes = (packet[start + at.version]! & 15) * 4;
  return bytes < headerBytesMin || bytes > length ? 0 : bytes;
}

/** As a signed number: on 64-bit machines V8 keeps those without allocating. */
export function sourceOf(packet: Uint8Array): number {
  return signedWord(packet, at.source);
}

/** As a signed number, like `sourceOf`. */
export function destinationOf(packet: Uint8Array): number {
  return signedWord(packet, at.destination);
}

function signedWord(packet: Uint8Array, offset: number): number {
  return (
    (packet[offset]! << 24) | (packet[offset + 1]! << 16) | (packet[offset + 2]! << 8) | packet[offset + 3]!
  );
}

/**
 * One hop less to live. False if that was the last: the packet is to be dropped. The TTL is the upper half of a word of the
 * header, so the checksum rises by 0x0100, and what it carries over comes in again below (RFC 1141).
 */
export function takeHop(packet: Uint8Array, start = 0): boolean {
  const ttl = packet[start + at.ttl]!;
  if (ttl <= 1) return false;
  packet[start + at.ttl] = ttl - 1;
  const sum = ((packet[start + at.checksum]! << 8) | packet[start + at.checksum + 1]!) + 0x0100;
  const folded = sum + (sum >> 16);
  packet[start + at.checksum] = folded >> 8;
  packet[start + at.checksum + 1] = folded;
  return true;
}

/** The Internet checksum (RFC 1071) of `length` bytes from `start`. */
export function checksum(bytes: Uint8Array, start = 0, length = bytes.length): number {
  let sum = 0;
  for (let i = 0; i < length; i++) sum += i % 2 === 0 ? bytes[start + i]! << 8 : bytes[start + i]!;
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
