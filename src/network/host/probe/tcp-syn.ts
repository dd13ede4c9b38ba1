/**
 * A TCP handshake's first packet, made by hand with its checksum complete. Where it is answered and the kernel's own are not, the packets
 * are right and what a device makes of their checksums is not (flannel.md 4.1, checksum trap). Padded with data (RFC 9293, 3.10.7.2), it
 * tests a packet size without pings, and the peer's kernel responds whether the port is open or closed.
 */
import { Instant } from "../../../base/ids.ts";
import type { Clock, Random } from "../../../base/ports.ts";
import { type AddressText, familyOf } from "../../core/address.ts";
import { checksum } from "../../core/udp-tunnel/packet.ts";
import type { ProbeCalls } from "./calls.ts";

import { icmp } from "./echo-message.ts";
import type { EchoOutcome } from "./echo-socket.ts";
import { RawSocket } from "./raw-socket.ts";
import { addressIn, socketAddress } from "./socket-address.ts";

const tcpProtocol = 6;
const synFlag = 2;
const headerBytes = 20;
/** Ports that Linux gives to no connection by itself (it takes 32768 to 60999). */
const ownPorts = { first: 61_000, count: 4_000 };
/** `bytes` is the size of the IP packet. Throws probe.unavailable. */
export async function synByHand(
  to: { readonly address: AddressText; readonly port: number; readonly bytes: number },
  timeoutMs: number,
  modules: { calls: ProbeCalls; clock: Clock; random: Random },
): Promise<EchoOutcome> {
  const { calls, clock, random } = modules;
  const family = familyOf(to.address);
  const { promise, resolve } = Promise.withResolvers<EchoOutcome>();
  const sentAt = clock.now();
  const ownPort = ownPorts.first + (random.uint32() % ownPorts.count);
  const socket = new RawSocket(family, tcpProtocol, calls, (packet) => {
    const segment = family === "ipv4" ? packet.subarray((packet[0]! & 15) * 4) : packet;
    if (segment.length >= 4 && segment.readUInt16BE(0) === to.port && segment.readUInt16BE(2) === ownPort)
      resolve({ type: "answered", ms: clock.now() - sentAt });
  });
  const timer = clock.at(Instant(sentAt + timeoutMs), () => {
    socket.read();
    resolve({ type: "silent" });
  });
  try {
    const target = socketAddress(to.address);
    // Connected, the socket hears this one host only, and the kernel has chosen the address that we send from.
    if (calls.connect(socket.fd, target, target.length) < 0) return { type: "silent" };
    const self = Buffer.alloc(28);
    calls.getsockname(socket.fd, self, Buffer.from([28, 0, 0, 0]));
    const ports = { from: ownPort, to: to.port };
    const addresses = { from: addressIn(family, self), to: addressIn(family, target) };
    const segment = encodeSyn(ports, random.uint32(), addresses, to.bytes - icmp[family].header);
    calls.send(socket.fd, segment, segment.length, 0);
    return await promise;
  } finally {
    timer.cancel();
    socket.close();
  }
}

/** A segment of `bytes`. Addresses are those of the IP header, 4 or 16 bytes each: the checksum covers them. */
export function encodeSyn(
  ports: { readonly from: number; readonly to: number },
  sequence: number,
  addresses: { readonly from: Buffer; readonly to: Buffer },
  bytes = headerBytes,
): Buffer {
  const segment = Buffer.alloc(Math.max(headerBytes, bytes));
  segment.writeUInt16BE(ports.from, 0);
  segment.writeUInt16BE(ports.to, 2);
  segment.writeUInt32BE(sequence, 4);
  segment[12] = (headerBytes / 4) << 4;
  segment[13] = synFlag;
  segment.writeUInt16BE(64_240, 14);
  const rest = Buffer.from([0, tcpProtocol, segment.length >> 8, segment.length & 255]);
  segment.writeUInt16BE(checksum(Buffer.concat([addresses.from, addresses.to, rest, segment])), 16);
  return segment;
}
