/** Sends and receives the ARP packets of one interface. See packet(7). */
import { errnoName } from "../../../../../host/errno.ts";
import type { Watched } from "../../../../../host/readable-watch.ts";
import type { ContainerLink } from "../../../../../network/host/netns/container-link.ts";
import type { ProbeCalls } from "../../../../../network/host/probe/calls.ts";
import { ProbeError } from "../../../../../network/host/probe/errors.ts";
import { type ArpSender, arpBytes, decodeArp, encodeArp } from "../core/arp.ts";

const AF_PACKET = 17;
const ETH_P_ARP = 0x0806;
/** SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC */
const socketType = 2 | 0o4000 | 0o2000000;
const packetsPerReadMax = 256;

export class ArpSocket {
  readonly #mac: string;
  readonly #calls: ProbeCalls;
  readonly #fd: number;
  /** struct sockaddr_ll */
  readonly #broadcast = Buffer.alloc(20);
  readonly #readable: Watched;
  readonly #buffer = Buffer.alloc(arpBytes);
  readonly #received: (sender: ArpSender) => void;

  /** Throws probe.unavailable. */
  constructor({ index, name, mac }: ContainerLink, calls: ProbeCalls, received: (sender: ArpSender) => void) {
    this.#mac = mac;
    this.#calls = calls;
    this.#broadcast.writeUInt16LE(AF_PACKET, 0);
    this.#broadcast.writeUInt16BE(ETH_P_ARP, 2);
    this.#broadcast.writeInt32LE(index, 4);
    this.#broadcast.fill(0xff, 12, 18).writeUInt8(6, 11);
    this.#fd = calls.socket(AF_PACKET, socketType, 0);
    if (this.#fd < 0 || calls.bind(this.#fd, this.#broadcast, this.#broadcast.length) < 0) {
      const errno = calls.errno();
      if (this.#fd >= 0) calls.close(this.#fd);
      throw new ProbeError(
        `failed to open an ARP socket on ${name}: ${errnoName(errno)}; the agent requires CAP_NET_RAW`,
        { code: "probe.unavailable", errno },
      );
    }
    this.#received = received;
    this.#readable = calls.onReadable(this.#fd, () => this.#read());
  }

  announce(address: string, term: number): void {
    this.#send(encodeArp({ mac: this.#mac, address, term }, address));
    // libuv stops polling the socket once its interface has been down.
    this.#read();
  }

  probe(address: string): void {
    this.#send(encodeArp({ mac: this.#mac, address: "0.0.0.0" }, address));
  }

  close(): void {
    this.#readable.close();
    this.#calls.close(this.#fd);
  }

  #read(): void {
    for (let count = 0; count < packetsPerReadMax; count++) {
      const length = this.#calls.recv(this.#fd, this.#buffer, arpBytes, 0);
      if (length < 0) return;
      const sender = decodeArp(this.#buffer.subarray(0, length));
      if (sender) this.#received(sender);
    }
  }

  /** A failure is like a lost packet, and every packet is repeated. */
  #send(packet: Buffer): void {
    this.#calls.sendto(this.#fd, packet, packet.length, 0, this.#broadcast, this.#broadcast.length);
  }
}
