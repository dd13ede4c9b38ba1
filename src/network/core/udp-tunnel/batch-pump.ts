/**
 * The batched packet path of the udp backend. On the wire it equals `pump.ts`: one IPv4 packet per datagram. It gets there
 * with far fewer system calls, and allocates nothing per packet.
 *
 *     device ─► segment.ts ─► send-batch.ts ─► socket
 *     device ◄──── coalescer.ts ◄───────────── socket
 */
import { Coalescer, type DeviceSink } from "./coalescer.ts";
import { type TunnelCounters, tunnelCounter } from "./counters.ts";
import { virtio } from "./headers.ts";
import type { SharedOffloads } from "./offloads.ts";
import { destinationOf, headerLength, takeHop } from "./packet.ts";
import { type PacketMemory, region, slotBytes } from "./packet-memory.ts";
import { noHost, RouteTable } from "./route-table.ts";
import { segment, segmentCount } from "./segment.ts";
import { type MessageSink, SendBatch } from "./send-batch.ts";
import { answerBytesMax, writeUnreachable } from "./unreachable.ts";

/** The device and the socket. No call waits for a packet. */
export interface BatchPort extends MessageSink, DeviceSink {
  /** Reads the next packet into `region.fromDevice`. Returns its length without the virtio header; negative if there is none. */
  fromDevice(): number;
  /** Reads messages into the slots of `region.receive`, and returns their number. */
  fromHosts(): number;
  lengthOf(slot: number): number;
  /** The size of the datagrams in a slot; the last may be shorter. */
  segmentBytesOf(slot: number): number;
}

/** Limits on one direction's share of a step, so that the other direction is not starved. */
const readsMax = 256;
const readBytesMax = 4 * slotBytes;

export class BatchPump {
  readonly routes = new RouteTable();
  readonly #memory: PacketMemory;
  readonly #port: BatchPort;
  readonly #counters: TunnelCounters;
  readonly #batch: SendBatch;
  readonly #coalescer: Coalescer;
  readonly #packet: Uint8Array;
  readonly #icmp: Uint8Array;

  constructor(modules: {
    memory: PacketMemory;
    port: BatchPort;
    counters: TunnelCounters;
    offloads: SharedOffloads;
  }) {
    this.#memory = modules.memory;
    this.#port = modules.port;
    this.#counters = modules.counters;
    this.#batch = new SendBatch(modules);
    this.#coalescer = new Coalescer(modules);
    this.#packet = modules.memory.bytes.subarray(region.fromDevice, region.fromDevice + slotBytes);
    this.#icmp = modules.memory.bytes.subarray(region.toDevice, region.toDevice + answerBytesMax);
  }

  /** Moves one batch in each direction and holds nothing back. Returns the number of successful reads. */
  turn(): number {
    // Receive first: the kernel often replies during the write, and the reply then leaves in the same step.
    return this.#receive() + this.#send();
  }

  #receive(): number {
    const port = this.#port;
    const messages = port.fromHosts();
    for (let slot = 0; slot < messages; slot++) {
      const start = region.receive + slot * slotBytes;
      const length = port.lengthOf(slot);
      const size = port.segmentBytesOf(slot);
      let offset = 0;
      do {
        this.#coalescer.add(start + offset, Math.min(size, length - offset));
        offset += size;
      } while (offset < length);
    }
    this.#coalescer.flush();
    return messages;
  }

  #send(): number {
    let reads = 0;
    for (let bytes = 0; reads < readsMax && bytes < readBytesMax; reads++) {
      const length = this.#port.fromDevice();
      if (length < 0) break;
      bytes += length;
      this.#route(length);
    }
    this.#batch.flush();
    return reads;
  }

  #route(length: number): void {
    const packet = this.#packet;
    if (headerLength(packet, length) === 0) {
      this.#counters[tunnelCounter.malformed]!++;
      return;
    }
    const host = this.routes.find(destinationOf(packet));
    if (host === noHost) this.#reject(length);
    else if (!takeHop(packet)) this.#counters[tunnelCounter.expired]! += segmentCount(this.#memory, length);
    else if (!segment(this.#memory, length, host, this.#batch)) this.#counters[tunnelCounter.malformed]!++;
  }

  #reject(length: number): void {
    this.#counters[tunnelCounter.unrouted]! += segmentCount(this.#memory, length);
    const icmpBytes = writeUnreachable(this.#packet, length, this.#icmp);
    if (icmpBytes === 0) return;
    this.#memory.bytes.fill(0, region.toDevice - virtio.bytes, region.toDevice);
    this.#port.toDevice(icmpBytes);
  }
}
