/**
 * The one block of memory that the batched path works in. Packets are addressed by their offset in it, so none needs an
 * object, and WebAssembly can copy them.
 */

import { ip } from "./headers.ts";

/** No IPv4 packet and no message of the socket is longer. */
export const slotBytes = 65_536;
/** Messages per recvmmsg call. */
export const receiveSlots = 16;
export const sendBytes = 2 * slotBytes;
/** Space for the virtio header in front of a packet of the TUN device. */
const headroom = 64;

/** Where each buffer starts. */
export const region = {
  fromDevice: headroom,
  toDevice: 2 * headroom + slotBytes,
  send: 2 * (headroom + slotBytes),
  receive: 2 * (headroom + slotBytes) + sendBytes,
} as const;

export const memoryBytes = region.receive + receiveSlots * slotBytes;

export interface PacketMemory {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /**
   * Copies `length` bytes and returns their ones' complement sum (RFC 1071). Nearly every byte needs both, and one pass
   * is cheaper than two. The ranges are equal or do not overlap.
   */
  readonly copyAndSum: (from: number, to: number, length: number) => number;
}

/** Reduces a sum of 16-bit words, below 2^32, to 16 bits. */
export function fold(sum: number): number {
  const once = (sum & 0xffff) + (sum >>> 16);
  return (once & 0xffff) + (once >>> 16);
}

/** The checksum field for a sum. Zero means "no checksum" in UDP, so it is written in its other form. */
export function transportChecksum(sum: number): number {
  return ~fold(sum) & 0xffff || 0xffff;
}

/** The pseudo-header's sum for the packet at `at`, whose transport header and payload have `length` bytes. */
export function pseudoHeaderSum({ bytes, copyAndSum }: PacketMemory, at: number, length: number): number {
  return copyAndSum(at + ip.source, at + ip.source, 8) + bytes[at + ip.protocol]! + length;
}

/** For hosts that cannot run WebAssembly SIMD. */
export function plainMemory(): PacketMemory {
  const bytes = new Uint8Array(memoryBytes);
  const view = new DataView(bytes.buffer);
  const copyAndSum = (from: number, to: number, length: number): number => {
    bytes.copyWithin(to, from, from + length);
    const end = to + length;
    let sum = length % 2 === 1 ? bytes[end - 1]! << 8 : 0;
    for (let at = to; at + 1 < end; at += 2) sum += view.getUint16(at);
    return fold(sum);
  };
  return { bytes, view, copyAndSum };
}
