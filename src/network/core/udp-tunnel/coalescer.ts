/**
 * Verifies received packets and merges consecutive ones of a flow into one large packet, so that one write and one pass
 * through the kernel's network stack serve them all. Only neighbours are merged, so nothing is ever reordered.
 *
 * The kernel trusts the checksum of a merged packet, and computes new ones if it splits the packet again. Each part is
 * therefore verified here, and one with a wrong checksum is dropped.
 */
import { type TunnelCounters, tunnelCounter } from "./counters.ts";
import {
  dontFragment,
  fragmentBits,
  ip,
  needsChecksum,
  segmentation,
  tcp,
  tcpFlag,
  udp,
  udpSegmentsMax,
  virtio,
} from "./headers.ts";
import { offloadBit, type SharedOffloads } from "./offloads.ts";
import { headerLength, takeHop } from "./packet.ts";
import { fold, type PacketMemory, pseudoHeaderSum, region } from "./packet-memory.ts";

export interface DeviceSink {
  /** Writes the packet in `region.toDevice` with its virtio header. `invalid` if the kernel rejects that header. */
  toDevice(length: number): "written" | "invalid" | "failed";
}

const merged = region.toDevice;
const packetBytesMax = 65_535;
const validSum = 0xffff;

export class Coalescer {
  readonly #memory: PacketMemory;
  readonly #sink: DeviceSink;
  readonly #counters: TunnelCounters;
  readonly #offloads: SharedOffloads;
  /** The number of packets in `region.toDevice`, and the merged packet's dimensions. */
  #count = 0;
  #length = 0;
  #headerBytes = 0;
  #segmentBytes = 0;

  constructor(modules: {
    memory: PacketMemory;
    port: DeviceSink;
    counters: TunnelCounters;
    offloads: SharedOffloads;
  }) {
    this.#memory = modules.memory;
    this.#sink = modules.port;
    this.#counters = modules.counters;
    this.#offloads = modules.offloads;
  }

  /** Takes the datagram at `at`. It may be held back until `flush`. */
  add(at: number, length: number): void {
    const { bytes, copyAndSum } = this.#memory;
    const ipBytes = headerLength(bytes, length, at);
    if (ipBytes === 0) this.#counters[tunnelCounter.malformed]!++;
    else if (copyAndSum(at, at, ipBytes) !== validSum) this.#counters[tunnelCounter.corrupt]!++;
    else if (!takeHop(bytes, at)) this.#counters[tunnelCounter.expired]!++;
    else if (!this.#accept(at, length)) this.#counters[tunnelCounter.corrupt]!++;
  }

  flush(): void {
    if (this.#count === 0) return;
    const isMerged = this.#count > 1;
    if (isMerged) this.#describeMerged();
    else this.#memory.bytes.fill(0, merged - virtio.bytes, merged);
    const result = this.#sink.toDevice(this.#length);
    if (result === "written") {
      this.#counters[tunnelCounter.received]! += this.#count;
      this.#counters[tunnelCounter.receivedBytes]! += this.#length + (this.#count - 1) * this.#headerBytes;
    } else {
      this.#counters[tunnelCounter.failed]! += this.#count;
      if (isMerged && result === "invalid") this.#offloads[0]! &= ~this.#offloadOf(merged);
    }
    this.#count = 0;
  }

  /** False if the packet's TCP or UDP checksum is wrong. */
  #accept(at: number, length: number): boolean {
    const { bytes, copyAndSum } = this.#memory;
    const headerBytes = verifiableHeaderBytes(this.#memory, at, length);
    if (headerBytes === 0) {
      // Written unchanged, so the kernel verifies it.
      this.#start(at, length, length);
      this.flush();
      return true;
    }
    const payloadBytes = length - headerBytes;
    const isMergeable =
      payloadBytes > 0 && (this.#offloads[0]! & this.#offloadOf(at)) !== 0 && isPlainData(bytes, at);
    const continues = isMergeable && this.#continuesFlow(at, headerBytes, payloadBytes);
    if (!continues) this.flush();
    const to = merged + (continues ? this.#length : headerBytes);
    const sum =
      pseudoHeaderSum(this.#memory, at, length - ip.bytes) +
      copyAndSum(at + ip.bytes, at + ip.bytes, headerBytes - ip.bytes) +
      copyAndSum(at + headerBytes, to, payloadBytes);
    if (fold(sum) !== validSum) return false;

    if (continues) {
      this.#count++;
      this.#length += payloadBytes;
    } else {
      this.#start(at, headerBytes, length);
    }
    const isPushed =
      bytes[at + ip.protocol] === tcp.protocol && (bytes[at + ip.bytes + tcp.flags]! & tcpFlag.push) !== 0;
    if (isPushed) bytes[merged + ip.bytes + tcp.flags]! |= tcpFlag.push;
    if (!isMergeable || isPushed || payloadBytes < this.#segmentBytes) this.flush();
    return true;
  }

  /** Begins a new packet with the first `headerBytes` of the one at `at`. */
  #start(at: number, headerBytes: number, length: number): void {
    this.flush();
    this.#memory.copyAndSum(at, merged, headerBytes);
    this.#count = 1;
    this.#length = length;
    this.#headerBytes = headerBytes;
    this.#segmentBytes = length - headerBytes;
  }

  /** True if splitting the merged packet would yield this one next. */
  #continuesFlow(at: number, headerBytes: number, payloadBytes: number): boolean {
    if (this.#count === 0 || headerBytes !== this.#headerBytes || payloadBytes > this.#segmentBytes)
      return false;
    if (this.#length + payloadBytes > packetBytesMax) return false;
    const { bytes, view } = this.#memory;
    // Version and TOS; flags, TTL and protocol; addresses and ports.
    if (!isSame(view, at, 0, ip.length) || !isSame(view, at, ip.fragment, ip.checksum)) return false;
    if (!isSame(view, at, ip.source, ip.bytes + 4)) return false;
    // The ID of a packet that cannot be fragmented has no meaning (RFC 6864).
    const nextId = (view.getUint16(merged + ip.id) + this.#count) & 0xffff;
    if ((view.getUint16(at + ip.fragment) & dontFragment) === 0 && view.getUint16(at + ip.id) !== nextId)
      return false;
    if (bytes[at + ip.protocol] === udp.protocol) return this.#count < udpSegmentsMax;

    const sequence = ip.bytes + tcp.sequence;
    return (
      view.getInt32(at + sequence) ===
        ((view.getInt32(merged + sequence) + this.#length - headerBytes) | 0) &&
      bytes[at + ip.bytes + tcp.offset] === bytes[merged + ip.bytes + tcp.offset] &&
      isSame(view, at, ip.bytes + tcp.ack, ip.bytes + tcp.offset) &&
      isSame(view, at, ip.bytes + tcp.window, ip.bytes + tcp.checksum) &&
      isSame(view, at, ip.bytes + tcp.urgent, headerBytes)
    );
  }

  /** Gives the merged packet its lengths, checksums and virtio header. */
  #describeMerged(): void {
    const { bytes, view, copyAndSum } = this.#memory;
    const isTcp = bytes[merged + ip.protocol] === tcp.protocol;
    const field = isTcp ? tcp.checksum : udp.checksum;
    view.setUint16(merged + ip.length, this.#length);
    view.setUint16(merged + ip.checksum, 0);
    view.setUint16(merged + ip.checksum, ~copyAndSum(merged, merged, ip.bytes));
    if (!isTcp) view.setUint16(merged + ip.bytes + udp.length, this.#length - ip.bytes);
    view.setUint16(
      merged + ip.bytes + field,
      fold(pseudoHeaderSum(this.#memory, merged, this.#length - ip.bytes)),
    );
    bytes[merged + virtio.flags] = needsChecksum;
    bytes[merged + virtio.type] = isTcp ? segmentation.tcp : segmentation.udp;
    view.setUint16(merged + virtio.headerBytes, this.#headerBytes, true);
    view.setUint16(merged + virtio.segmentBytes, this.#segmentBytes, true);
    view.setUint16(merged + virtio.checksumStart, ip.bytes, true);
    view.setUint16(merged + virtio.checksumOffset, field, true);
  }

  #offloadOf(at: number): number {
    return this.#memory.bytes[at + ip.protocol] === tcp.protocol ? offloadBit.tso : offloadBit.uso;
  }
}

/**
 * The size of the IP and transport headers of a whole TCP or UDP packet with a checksum. 0 for anything else: other protocols,
 * fragments, wrong lengths, and IP options, which can change the pseudo-header.
 */
function verifiableHeaderBytes({ bytes, view }: PacketMemory, at: number, length: number): number {
  if (bytes[at] !== 0x45 || view.getUint16(at + ip.length) !== length) return 0;
  if ((view.getUint16(at + ip.fragment) & fragmentBits) !== 0) return 0;
  const transport = at + ip.bytes;
  const rest = length - ip.bytes;
  if (bytes[at + ip.protocol] === tcp.protocol && rest >= tcp.bytes) {
    const tcpBytes = (bytes[transport + tcp.offset]! >> 4) * 4;
    return tcpBytes >= tcp.bytes && tcpBytes <= rest ? ip.bytes + tcpBytes : 0;
  }
  if (bytes[at + ip.protocol] !== udp.protocol || rest < udp.bytes) return 0;
  const isWhole = view.getUint16(transport + udp.length) === rest;
  return isWhole && view.getUint16(transport + udp.checksum) !== 0 ? ip.bytes + udp.bytes : 0;
}

/** True for UDP, and for TCP without flags that must reach the receiver on their own segment. */
function isPlainData(bytes: Uint8Array, at: number): boolean {
  return (
    bytes[at + ip.protocol] === udp.protocol ||
    (bytes[at + ip.bytes + tcp.flags]! & ~tcpFlag.push) === tcpFlag.ack
  );
}

/** Compares an even range of the headers at `at` with the merged packet's. */
function isSame(view: DataView, at: number, start: number, end: number): boolean {
  for (let offset = start; offset < end; offset += 2) {
    if (view.getUint16(at + offset, true) !== view.getUint16(merged + offset, true)) return false;
  }
  return true;
}
