/** Where a UDP socket is, as the kernel reads it. */
import type { Ipv4 } from "../../core/ipv4.ts";

export const AF_INET = 2;

export interface TunnelAddress {
  readonly address: Ipv4;
  readonly port: number;
}

/** struct sockaddr_in. */
export function socketAddress({ address, port }: TunnelAddress): Buffer {
  const bytes = Buffer.alloc(16);
  bytes.writeUInt16LE(AF_INET, 0);
  bytes.writeUInt16BE(port, 2);
  bytes.writeUInt32BE(address, 4);
  return bytes;
}
