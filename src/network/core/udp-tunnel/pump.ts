/**
 * The data path of the udp backend (flannel.md 4.3): packets of the device go to the host that leases their destination,
 * and what hosts send goes into the device; bare IPv4 packets, one a datagram. This is the plain way, one packet at a time. It
 * allocates nothing for a packet, since it runs at the pace of the network.
 */
import { type TunnelCounters, tunnelCounter } from "./counters.ts";
import { destinationOf, headerLength, takeHop } from "./packet.ts";
import { noHost, RouteTable } from "./route-table.ts";
import { answerBytesMax, writeUnreachable } from "./unreachable.ts";

/** The device and the socket. Nothing here waits for a packet. */
export interface PacketPort {
  /** The next packet that the kernel routed into the device; its length, or negative if there is none. */
  fromDevice(packet: Uint8Array): number;
  /** False if the kernel does not take it. */
  toDevice(packet: Uint8Array, length: number): boolean;
  /** The next packet that a host sent; its length, or negative if there is none. */
  fromHosts(packet: Uint8Array): number;
  /** `host` as a signed number. False if it could not be sent. */
  toHost(packet: Uint8Array, length: number, host: number): boolean;
}

/** No IPv4 packet is longer, so none is ever cut, whatever MTU its sender has. */
const packetBytesMax = 65_536;
/** After about so many packets the thread looks for messages. */
export const packetsPerTurn = 128;

export class Pump {
  /** Which hosts lease what. */
  readonly routes = new RouteTable();
  readonly #port: PacketPort;
  readonly #counters: TunnelCounters;
  readonly #packet = new Uint8Array(packetBytesMax);
  readonly #answer = new Uint8Array(answerBytesMax);

  constructor(modules: { port: PacketPort; counters: TunnelCounters }) {
    this.#port = modules.port;
    this.#counters = modules.counters;
  }

  /** Moves what waits, both sides in turn. Returns how many packets that were. */
  turn(): number {
    let moved = 0;
    let leaving = 0;
    let arriving = 0;
    while (moved < packetsPerTurn && (leaving >= 0 || arriving >= 0)) {
      if (leaving >= 0) leaving = this.#port.fromDevice(this.#packet);
      if (leaving >= 0) {
        this.#counters[this.#leave(leaving)]!++;
        moved++;
      }
      if (arriving >= 0) arriving = this.#port.fromHosts(this.#packet);
      if (arriving >= 0) {
        this.#counters[this.#arrive(arriving)]!++;
        moved++;
      }
    }
    return moved;
  }

  /** What became of it: the counter of such packets. */
  #leave(length: number): number {
    const packet = this.#packet;
    if (headerLength(packet, length) === 0) return tunnelCounter.malformed;
    const host = this.routes.find(destinationOf(packet));
    if (host === noHost) return this.#refuse(length);
    if (!takeHop(packet)) return tunnelCounter.expired;
    if (!this.#port.toHost(packet, length, host)) return tunnelCounter.failed;
    this.#counters[tunnelCounter.sentBytes]! += length;
    return tunnelCounter.sent;
  }

  #refuse(length: number): number {
    const answer = writeUnreachable(this.#packet, length, this.#answer);
    if (answer > 0) this.#port.toDevice(this.#answer, answer);
    return tunnelCounter.unrouted;
  }

  /** Like `#leave`. */
  #arrive(length: number): number {
    const packet = this.#packet;
    if (headerLength(packet, length) === 0) return tunnelCounter.malformed;
    if (!takeHop(packet)) return tunnelCounter.expired;
    if (!this.#port.toDevice(packet, length)) return tunnelCounter.failed;
    this.#counters[tunnelCounter.receivedBytes]! += length;
    return tunnelCounter.received;
  }
}
