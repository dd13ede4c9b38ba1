/** IPv4 packets for the tests of the tunnel, with right checksums. */
import { addressBytes } from "../../../../../src/network/core/address.ts";

export interface PacketOptions {
  readonly from?: string;
  readonly to?: string;
  readonly ttl?: number;
  /** 17 is UDP. */
  readonly protocol?: number;
  /** In units of 8 bytes. */
  readonly fragmentOffset?: number;
  /** Bytes of options in the header, a multiple of 4. */
  readonly options?: number;
  readonly payload?: number;
}

export function packet(given: PacketOptions = {}): Buffer {
  const { from = "10.5.1.2", to = "10.5.2.3", ttl = 64, protocol = 17 } = given;
  const { fragmentOffset = 0, options = 0, payload = 12 } = given;
  const bytes = Buffer.alloc(20 + options + payload, 7);
  bytes[0] = 0x40 | ((20 + options) / 4);
  bytes[1] = 0;
  bytes.writeUInt16BE(bytes.length, 2);
  bytes.writeUInt16BE(0xabcd, 4);
  bytes.writeUInt16BE(fragmentOffset, 6);
  bytes[8] = ttl;
  bytes[9] = protocol;
  bytes.writeUInt16BE(0, 10);
  bytes.set(addressBytes(from)!, 12);
  bytes.set(addressBytes(to)!, 16);
  bytes.writeUInt16BE(~sum(bytes.subarray(0, 20 + options)) & 0xffff, 10);
  return bytes;
}

/** The ones' complement sum: 0xffff over bytes that hold their own checksum. */
export function sum(bytes: Buffer): number {
  let total = 0;
  for (let i = 0; i < bytes.length; i += 2)
    total += i + 1 < bytes.length ? bytes.readUInt16BE(i) : bytes[i]! << 8;
  while (total > 0xffff) total = (total % 0x10000) + Math.floor(total / 0x10000);
  return total;
}
