/**
 * The pump's device and socket through koffi. Every call is one system call with memory that was there before; addresses and
 * lengths are small numbers, so nothing is allocated for a packet.
 */
import { errno, libc } from "../../../host/libc.ts";
import { Ipv4 } from "../../core/ipv4.ts";
import type { PacketPort } from "../../core/udp-tunnel/pump.ts";
import type { TunnelTask } from "./protocol.ts";
import { socketAddress } from "./socket-address.ts";

const eagain = 11;
/** What a TUN descriptor says when its device was deleted. */
const ebadfd = 77;
const readable = 1;
const writable = 4;
/** Where the kernel says what is with the bell. */
const bellEvents = 22;
/** How long one packet may wait for room in the socket's buffer. Then the network is too slow, and the packet is dropped. */
const roomMsMax = 10;

export class KernelPacketPort implements PacketPort {
  readonly #device: number;
  readonly #socket: number;
  readonly #host: Buffer;
  readonly #bell: number;
  /** Of the bell: that is how it is silenced. */
  readonly #rings = Buffer.alloc(8);
  /** struct pollfd of device, socket and bell, and of the socket for writing. */
  readonly #news = Buffer.alloc(24);
  readonly #room = Buffer.alloc(8);
  readonly #read: (fd: number, bytes: Uint8Array, length: number) => number;
  readonly #write: (fd: number, bytes: Uint8Array, length: number) => number;
  readonly #recv: (fd: number, bytes: Uint8Array, length: number, flags: number) => number;
  readonly #sendto: (
    fd: number,
    bytes: Uint8Array,
    length: number,
    flags: number,
    address: Buffer,
    addressLength: number,
  ) => number;
  readonly #poll: (descriptors: Buffer, count: number, timeoutMs: number) => number;

  constructor({ device, socket, bell, port }: Omit<TunnelTask, "counters">) {
    this.#device = device;
    this.#socket = socket;
    this.#host = socketAddress({ address: Ipv4(0), port });
    this.#read = libc.func("int read(int, void *, size_t)");
    this.#write = libc.func("int write(int, const void *, size_t)");
    this.#recv = libc.func("int recv(int, void *, size_t, int)");
    this.#sendto = libc.func("int sendto(int, const void *, size_t, int, const void *, uint32_t)");
    this.#poll = libc.func("int poll(void *, unsigned long, int)");
    this.#bell = bell;
    [device, socket, bell].forEach((descriptor, at) => {
      this.#news.writeInt32LE(descriptor, 8 * at);
      this.#news.writeInt16LE(readable, 8 * at + 4);
    });
    this.#room.writeInt32LE(socket, 0);
    this.#room.writeInt16LE(writable, 4);
  }

  fromDevice(packet: Uint8Array): number {
    return this.#read(this.#device, packet, packet.length);
  }

  toDevice(packet: Uint8Array, length: number): boolean {
    return this.#write(this.#device, packet, length) === length;
  }

  fromHosts(packet: Uint8Array): number {
    return this.#recv(this.#socket, packet, packet.length, 0);
  }

  toHost(packet: Uint8Array, length: number, host: number): boolean {
    this.#host.writeInt32BE(host, 4);
    if (this.#send(packet, length)) return true;
    if (errno() !== eagain) return false;
    this.#poll(this.#room, 1, roomMsMax);
    return this.#send(packet, length);
  }

  /** Sleeps until there is a packet, or the bell rings: true. */
  wait(): boolean {
    this.#poll(this.#news, 3, -1);
    if (this.#news[bellEvents] === 0) return false;
    this.#read(this.#bell, this.#rings, this.#rings.length);
    return true;
  }

  /** Whether somebody deleted the device. */
  isDeviceGone(): boolean {
    return this.#read(this.#device, this.#host, 0) < 0 && errno() === ebadfd;
  }

  #send(packet: Uint8Array, length: number): boolean {
    return this.#sendto(this.#socket, packet, length, 0, this.#host, this.#host.length) === length;
  }
}
