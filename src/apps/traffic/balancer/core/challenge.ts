/** The packet that makes an idle TCP client notice that its connection has lost its translation. See ../DESIGN.md. */
import { checksum } from "../../../../network/core/udp-tunnel/packet.ts";
import type { Flow } from "./stale-flows.ts";

const tcp = 6;
const headerBytes = 20;
const synAck = 0x12;

/**
 * An IPv4 packet with a SYN-ACK from the address that the client connected to. An established socket responds to any SYN with an ACK
 * (RFC 5961, section 4.2), and conntrack creates no entry for a SYN-ACK. The kernel fills in the IP header's checksum (raw(7)).
 */
export function challengePacket({ address, port, clientAddress, clientPort }: Flow): Buffer {
  const packet = Buffer.alloc(2 * headerBytes);
  packet.set([0x45, 0, 0, packet.length, 0, 0, 0, 0, 64, tcp]);
  packet.set(`${address}.${clientAddress}`.split(".").map(Number), 12);
  packet.writeUInt16BE(port, headerBytes);
  packet.writeUInt16BE(clientPort, headerBytes + 2);
  packet.set([(headerBytes / 4) << 4, synAck], headerBytes + 12);
  // The pseudo-header has the protocol, the length, and the addresses that precede the segment.
  const covered = Buffer.concat([Buffer.of(0, tcp, 0, headerBytes), packet.subarray(12)]);
  packet.writeUInt16BE(checksum(covered), headerBytes + 16);
  return packet;
}
