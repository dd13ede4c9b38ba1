/** The one-packet path's device and socket, through koffi. Each call is one system call and allocates nothing. */
import { errno, libc } from "../../../host/libc.ts";
import type { PacketPort } from "../../core/udp-tunnel/pump.ts";
import { socketAddress } from "../probe/socket-address.ts";
import { EAGAIN, read, write } from "./descriptor-io.ts";
import type { Poller } from "./poller.ts";
import type { TunnelTask } from "./protocol.ts";

export class KernelPacketPort implements PacketPort {
  readonly #device: number;
  readonly #socket: number;
  readonly #host: Buffer;
  readonly #poller: Poller;
  readonly #recv: (fd: number, bytes: Uint8Array, length: number, flags: number) => number = libc.func(
    "int recv(int, void *, size_t, int)",
  );
  readonly #sendto: (
    fd: number,
    bytes: Uint8Array,
    length: number,
    flags: number,
    address: Buffer,
    addressLength: number,
  ) => number = libc.func("int sendto(int, const void *, size_t, int, const void *, uint32_t)");

  constructor({ device, socket, port }: TunnelTask, poller: Poller) {
    this.#device = device;
    this.#socket = socket;
    this.#host = socketAddress("0.0.0.0", port);
    this.#poller = poller;
  }

  fromDevice(packet: Uint8Array): number {
    return read(this.#device, packet, packet.length);
  }

  toDevice(packet: Uint8Array, length: number): boolean {
    return write(this.#device, packet, length) === length;
  }

  fromHosts(packet: Uint8Array): number {
    return this.#recv(this.#socket, packet, packet.length, 0);
  }

  toHost(packet: Uint8Array, length: number, host: number): boolean {
    this.#host.writeInt32BE(host, 4);
    if (this.#send(packet, length)) return true;
    if (errno() !== EAGAIN) return false;
    this.#poller.waitUntilWritable();
    return this.#send(packet, length);
  }

  #send(packet: Uint8Array, length: number): boolean {
    return this.#sendto(this.#socket, packet, length, 0, this.#host, this.#host.length) === length;
  }
}
