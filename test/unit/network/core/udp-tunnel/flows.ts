/** TCP and UDP packets for the batched path, built the slow and obvious way. */
import { addressBytes } from "../../../../../src/network/core/address.ts";
import { sum } from "./packets.ts";

export const flag = { fin: 1, syn: 2, rst: 4, push: 8, ack: 16, urgent: 32, ece: 64, cwr: 128 };

const defaults = {
  from: "10.5.1.2",
  to: "10.5.2.3",
  protocol: "tcp",
  ttl: 64,
  tos: 0,
  id: 100,
  /** The flags and the fragment offset. */
  fragment: 0x4000,
  ipOptions: 0,
  port: 80,
  sequence: 1000,
  ack: 7,
  window: 500,
  flags: flag.ack,
  tcpOptions: Buffer.alloc(0),
  payload: Buffer.alloc(0),
};

export type Fields = Partial<typeof defaults>;

/** Bytes that differ from one position to the next. */
export function data(length: number, seed = 0) {
  const bytes = Buffer.alloc(length);
  for (let at = 0; at < length; at++) bytes[at] = (at + seed) * 167 + ((at + seed) >> 8);
  return bytes;
}

/** A packet with correct checksums. */
export function build(given: Fields = {}) {
  const fields = { ...defaults, ...given };
  const isTcp = fields.protocol === "tcp";
  const header = Buffer.alloc(20 + fields.ipOptions, 1).fill(0, 0, 20);
  const transport = isTcp ? Buffer.concat([Buffer.alloc(20), fields.tcpOptions]) : Buffer.alloc(8);
  transport.writeUInt16BE(40_000, 0);
  transport.writeUInt16BE(fields.port, 2);
  if (isTcp) {
    transport.writeUInt32BE(fields.sequence >>> 0, 4);
    transport.writeUInt32BE(fields.ack, 8);
    transport[12] = (transport.length / 4) << 4;
    transport[13] = fields.flags;
    transport.writeUInt16BE(fields.window, 14);
  } else transport.writeUInt16BE(8 + fields.payload.length, 4);
  const bytes = Buffer.concat([header, transport, fields.payload]);
  bytes[0] = 0x40 | (header.length / 4);
  bytes[1] = fields.tos;
  bytes.writeUInt16BE(bytes.length, 2);
  bytes.writeUInt16BE(fields.id & 0xffff, 4);
  bytes.writeUInt16BE(fields.fragment, 6);
  bytes[8] = fields.ttl;
  bytes[9] = isTcp ? 6 : 17;
  bytes.set(addressBytes(fields.from)!, 12);
  bytes.set(addressBytes(fields.to)!, 16);
  bytes.writeUInt16BE(~sum(bytes.subarray(0, header.length)) & 0xffff, 10);
  bytes.writeUInt16BE(~transportSum(bytes) & 0xffff || 0xffff, checksumAt(bytes));
  return bytes;
}

/** The packets that carry `fields.payload` in parts of `size` bytes. */
export function run(given: Fields, size: number) {
  const { payload, id, sequence, flags } = { ...defaults, ...given };
  const count = Math.ceil(payload.length / size);
  return Array.from({ length: count }, (_, at) =>
    build({
      ...given,
      payload: payload.subarray(at * size, (at + 1) * size),
      id: id + at,
      sequence: sequence + at * size,
      flags: flags & ~(at > 0 ? flag.cwr : 0) & ~(at < count - 1 ? flag.fin | flag.push : 0),
    }),
  );
}

const ipBytes = (packet: Buffer) => (packet[0]! & 15) * 4;
const checksumAt = (packet: Buffer) => ipBytes(packet) + (packet[9] === 6 ? 16 : 6);
const headerBytes = (packet: Buffer) =>
  ipBytes(packet) + (packet[9] === 6 ? (packet[ipBytes(packet) + 12]! >> 4) * 4 : 8);

function pseudoHeader(packet: Buffer) {
  const length = packet.length - ipBytes(packet);
  return Buffer.concat([packet.subarray(12, 20), Buffer.from([0, packet[9]!, length >> 8, length])]);
}

function transportSum(packet: Buffer) {
  return sum(Buffer.concat([pseudoHeader(packet), packet.subarray(ipBytes(packet))]));
}

/** A packet behind an empty virtio header. */
export function complete(packet: Buffer) {
  return Buffer.concat([Buffer.alloc(10), packet]);
}

/** A packet as the kernel gives it to a device with offloads: the checksum unfinished and, with `size`, still to be split. */
export function offloaded(packet: Buffer, size = 0) {
  const frame = complete(packet);
  frame[0] = 1;
  frame.writeUInt16LE(ipBytes(packet), 6);
  frame.writeUInt16LE(checksumAt(packet) - ipBytes(packet), 8);
  frame.writeUInt16BE(sum(pseudoHeader(packet)), 10 + checksumAt(packet));
  if (size === 0) return frame;
  frame[1] = packet[9] === 6 ? 1 : 5;
  frame.writeUInt16LE(headerBytes(packet), 2);
  frame.writeUInt16LE(size, 4);
  return frame;
}

/** The packets that the kernel makes of a frame written to the device. */
export function unpack(frame: Buffer) {
  const packet = frame.subarray(10);
  if (frame[1] === 0) return [packet];
  const size = frame.readUInt16LE(4);
  const [ip, headers] = [ipBytes(packet), headerBytes(packet)];
  const parts: Buffer[] = [];
  for (let from = headers; from < packet.length; from += size) {
    const part = Buffer.concat([packet.subarray(0, headers), packet.subarray(from, from + size)]);
    part.writeUInt16BE(part.length, 2);
    part.writeUInt16BE((packet.readUInt16BE(4) + parts.length) & 0xffff, 4);
    part.writeUInt16BE(0, 10);
    part.writeUInt16BE(~sum(part.subarray(0, ip)) & 0xffff, 10);
    if (packet[9] === 17) part.writeUInt16BE(part.length - ip, ip + 4);
    else {
      part.writeUInt32BE((packet.readUInt32BE(ip + 4) + from - headers) >>> 0, ip + 4);
      if (from + size < packet.length) part[ip + 13]! &= ~(flag.fin | flag.push);
    }
    part.writeUInt16BE(0, checksumAt(part));
    part.writeUInt16BE(~transportSum(part) & 0xffff || 0xffff, checksumAt(part));
    parts.push(part);
  }
  return parts;
}
