/**
 * Does what the kernel left to the TUN device: splits a large TCP or UDP packet into packets that fit the MTU, and
 * completes checksums. The result is what a device without offloads would have received.
 */
import { ip, needsChecksum, segmentation, tcp, tcpFlag, udp, virtio } from "./headers.ts";
import { fold, type PacketMemory, pseudoHeaderSum, region, transportChecksum } from "./packet-memory.ts";

/** Where the packets go: `add` returns the offset at which to write one. */
export interface DatagramSink {
  add(host: number, length: number): number;
}

const packet = region.fromDevice;

/** Passes on the packet in `region.fromDevice`, which has a whole IP header. False if its virtio header does not fit it. */
export function segment(memory: PacketMemory, length: number, host: number, sink: DatagramSink): boolean {
  const type = memory.bytes[packet + virtio.type];
  if (type === segmentation.none) return passWhole(memory, length, host, sink);
  if (type === segmentation.tcp) return split(memory, tcp.protocol, length, host, sink);
  return type === segmentation.udp && split(memory, udp.protocol, length, host, sink);
}

/** The number of packets on the wire that the packet in `region.fromDevice` stands for. */
export function segmentCount({ bytes, view }: PacketMemory, length: number): number {
  const segmentBytes = view.getUint16(packet + virtio.segmentBytes, true);
  if (segmentBytes === 0) return 1;
  const ipBytes = (bytes[packet]! & 15) * 4;
  return Math.max(1, Math.ceil((length - ipBytes - transportHeaderBytes(bytes, ipBytes)) / segmentBytes));
}

function transportHeaderBytes(bytes: Uint8Array, ipBytes: number): number {
  return bytes[packet + ip.protocol] === tcp.protocol
    ? (bytes[packet + ipBytes + tcp.offset]! >> 4) * 4
    : udp.bytes;
}

function passWhole(
  { bytes, view, copyAndSum }: PacketMemory,
  length: number,
  host: number,
  sink: DatagramSink,
): boolean {
  if ((bytes[packet + virtio.flags]! & needsChecksum) === 0) {
    copyAndSum(packet, sink.add(host, length), length);
    return true;
  }
  const start = view.getUint16(packet + virtio.checksumStart, true);
  const field = start + view.getUint16(packet + virtio.checksumOffset, true);
  if (field + 2 > length) return false;
  const out = sink.add(host, length);
  copyAndSum(packet, out, start);
  view.setUint16(out + field, transportChecksum(copyAndSum(packet + start, out + start, length - start)));
  return true;
}

function split(
  memory: PacketMemory,
  protocol: number,
  length: number,
  host: number,
  sink: DatagramSink,
): boolean {
  const { bytes, view, copyAndSum } = memory;
  const isTcp = protocol === tcp.protocol;
  const ipBytes = (bytes[packet]! & 15) * 4;
  const transportBytes = transportHeaderBytes(bytes, ipBytes);
  const headerBytes = ipBytes + transportBytes;
  const segmentBytes = view.getUint16(packet + virtio.segmentBytes, true);
  if (bytes[packet + ip.protocol] !== protocol || segmentBytes === 0 || headerBytes >= length) return false;
  if (isTcp && transportBytes < tcp.bytes) return false;

  // The checksum field holds the sum of the pseudo-header, with the length of the whole. Replacing that length, as the
  // kernel does, is also right for a source route, where the pseudo-header has another destination than the IP header.
  const field = ipBytes + (isTcp ? tcp.checksum : udp.checksum);
  // A packet that a network card merged and this host forwards can lack that sum.
  if ((bytes[packet + virtio.flags]! & needsChecksum) === 0)
    view.setUint16(packet + field, fold(pseudoHeaderSum(memory, packet, length - ipBytes)));
  const lengthRemoved = 0xffff - (length - ipBytes);
  let id = view.getUint16(packet + ip.id);
  for (let from = headerBytes; from < length; from += segmentBytes) {
    const payloadBytes = Math.min(segmentBytes, length - from);
    const out = sink.add(host, headerBytes + payloadBytes);
    const transport = out + ipBytes;
    copyAndSum(packet, out, headerBytes);
    view.setUint16(out + ip.length, headerBytes + payloadBytes);
    view.setUint16(out + ip.id, id++);
    view.setUint16(out + ip.checksum, 0);
    view.setUint16(out + ip.checksum, ~copyAndSum(out, out, ipBytes));
    if (isTcp) numberSegment(memory, transport, from - headerBytes, from + payloadBytes === length);
    else view.setUint16(transport + udp.length, udp.bytes + payloadBytes);
    const sum =
      copyAndSum(transport, transport, transportBytes) +
      copyAndSum(packet + from, out + headerBytes, payloadBytes);
    view.setUint16(out + field, transportChecksum(sum + lengthRemoved + transportBytes + payloadBytes));
  }
  return true;
}

/** Sets the sequence number. CWR stays on the first segment only, and FIN and PSH on the last. */
function numberSegment({ bytes, view }: PacketMemory, header: number, offset: number, isLast: boolean): void {
  view.setInt32(header + tcp.sequence, (view.getInt32(header + tcp.sequence) + offset) | 0);
  if (offset > 0) bytes[header + tcp.flags]! &= ~tcpFlag.cwr;
  if (!isLast) bytes[header + tcp.flags]! &= ~(tcpFlag.fin | tcpFlag.push);
}
