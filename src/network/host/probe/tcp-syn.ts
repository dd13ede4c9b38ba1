/**
 * A TCP handshake's first packet, made by hand with its checksum complete. Where it is answered and the kernel's own are not, the packets
 * are right and what a device makes of their checksums is not (flannel.md 4.1, checksum trap).
 */
import { Instant } from "../../../base/ids.ts";
import type { Clock, Random } from "../../../base/ports.ts";
import { type AddressText, familyOf } from "../../core/address.ts";
import type { ProbeCalls } from "./calls.ts";
import { internetChecksum } from "./checksum.ts";
import { RawSocket } from "./raw-socket.ts";
import { addressIn, socketAddress } from "./socket-address.ts";

const tcpProtocol = 6;
const synFlag = 2;
/** Ports that Linux gives to no connection by itself (it takes 32768 to 60999). */
const ownPorts = { first: 61_000, count: 4_000 };
/** Whether anything answers it within the time. Throws probe.unavailable. */
export async function synByHand(
  to: { readonly address: AddressText; readonly port: number },
  timeoutMs: number,
  modules: { calls: ProbeCalls; clock: Clock; random: Random },
): Promise<boolean> {
  const { calls, clock, random } = modules;
  const family = familyOf(to.address);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const ownPort = ownPorts.first + (random.uint32() % ownPorts.count);
  const socket = new RawSocket(family, tcpProtocol, calls, (packet) => {
    const segment = family === "ipv4" ? packet.subarray((packet[0]! & 15) * 4) : packet;
    if (segment.length >= 4 && segment.readUInt16BE(0) === to.port && segment.readUInt16BE(2) === ownPort)
      resolve(true);
  });
  const timer = clock.at(Instant(clock.now() + timeoutMs), () => {
    socket.read();
    resolve(false);
  });
  try {
    const target = socketAddress(to.address);
    // Connected, the socket hears this one host only, and the kernel has chosen the address that we send from.
    if (calls.connect(socket.fd, target, target.length) < 0) return false;
    const self = Buffer.alloc(28);
    calls.getsockname(socket.fd, self, Buffer.from([28, 0, 0, 0]));
    const ports = { from: ownPort, to: to.port };
    const segment = encodeSyn(ports, random.uint32(), {
      from: addressIn(family, self),
      to: addressIn(family, target),
    });
    calls.send(socket.fd, segment, segment.length, 0);
    return await promise;
  } finally {
    timer.cancel();
    socket.close();
  }
}

/** The 20 bytes of the segment. Addresses are those of the IP header, 4 or 16 bytes each: the checksum covers them. */
export function encodeSyn(
  ports: { readonly from: number; readonly to: number },
  sequence: number,
  addresses: { readonly from: Buffer; readonly to: Buffer },
): Buffer {
  const segment = Buffer.alloc(20);
  segment.writeUInt16BE(ports.from, 0);
  segment.writeUInt16BE(ports.to, 2);
  segment.writeUInt32BE(sequence, 4);
  segment[12] = (segment.length / 4) << 4;
  segment[13] = synFlag;
  segment.writeUInt16BE(64_240, 14);
  const rest = Buffer.from([0, tcpProtocol, 0, segment.length]);
  segment.writeUInt16BE(internetChecksum(addresses.from, addresses.to, rest, segment), 16);
  return segment;
}
