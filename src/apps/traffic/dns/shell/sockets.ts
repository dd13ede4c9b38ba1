/** The server's sockets as plain descriptors, for the options and batched calls that Node lacks. */
import { closeSync } from "node:fs";
import { getSystemErrorName } from "node:util";
import { addressOf, errno, libc } from "../../../../host/libc.ts";
import { addressBytes } from "../../../../network/core/address.ts";

const socket = libc.func("int socket(int, int, int)");
const bind = libc.func("int bind(int, const void *, uint32_t)");
const setsockopt = libc.func("int setsockopt(int, int, int, const void *, uint32_t)");
const recvmmsg = libc.func("int recvmmsg(int, void *, uint32_t, int, void *)");
const sendmmsg = libc.func("int sendmmsg(int, void *, uint32_t, int)");
const sendto = libc.func("long sendto(int, const void *, size_t, int, const void *, uint32_t)");

const [AF_INET, AF_INET6, SOL_IP, SOL_SOCKET] = [2, 10, 0, 1];
const [SO_REUSEADDR, SO_REUSEPORT, SO_ATTACH_REUSEPORT_CBPF, IP_FREEBIND] = [2, 15, 51, 15];
/** SOCK_STREAM and SOCK_DGRAM, with SOCK_NONBLOCK and SOCK_CLOEXEC. */
const socketTypes = { tcp: 0o2004001, udp: 0o2004002 } as const;
/** The size of struct sockaddr_in6, which the kernel also accepts for IPv4. */
const peerBytes = 28;
/** The sizes of struct mmsghdr and struct iovec on 64-bit systems. */
const [headerSize, vectorSize] = [64, 16];

/** Binds even if the address does not exist yet. Throws an error with the errno's name as its `code`. */
export function boundSocket(protocol: "tcp" | "udp", address: string, port: number): number {
  const bytes = addressBytes(address)!;
  const family = bytes.length === 4 ? AF_INET : AF_INET6;
  const place = Buffer.alloc(peerBytes);
  place.writeUInt16LE(family, 0);
  place.writeUInt16BE(port, 2);
  place.set(bytes, family === AF_INET ? 4 : 8);
  const descriptor: number = socket(family, socketTypes[protocol], 0);
  if (descriptor >= 0) {
    const on = Int32Array.of(1);
    setsockopt(descriptor, SOL_IP, IP_FREEBIND, on, 4);
    setsockopt(descriptor, SOL_SOCKET, protocol === "tcp" ? SO_REUSEADDR : SO_REUSEPORT, on, 4);
    if (bind(descriptor, place, place.length) === 0) return descriptor;
  }
  const code = getSystemErrorName(-errno());
  if (descriptor >= 0) closeSync(descriptor);
  throw Object.assign(new Error(code), { code });
}

/**
 * Makes the kernel choose among the `count` sockets of a port by the client's address, so that one client can fill only one queue.
 * If the kernel refuses, it chooses by address and port.
 */
export function steerByClient(descriptor: number, count: number, isIpv6: boolean): void {
  const SKF_NET_OFF = -0x100000;
  const [loadWord, modulo, returnResult] = [0x20, 0x94, 0x16];
  const program = Buffer.alloc(24);
  const words = [loadWord, SKF_NET_OFF + (isIpv6 ? 20 : 12), modulo, count, returnResult, 0];
  for (const [at, word] of words.entries()) program.writeInt32LE(word, 4 * at);
  setsockopt(descriptor, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, BigUint64Array.of(3n, addressOf(program)), 16);
}

export function sendDatagram(descriptor: number, message: Buffer, peer: Buffer): void {
  sendto(descriptor, message, message.length, 0, peer, peer.length);
}

/** Receives up to `size` datagrams with one system call, and sends their responses with another. A response overwrites its query. */
export class DatagramBatch {
  /** Datagram `i` starts at `i * slotBytes`. A longer one is cut off. */
  readonly data: Buffer;
  readonly peers: Buffer;
  readonly #slotBytes: number;
  readonly #size: number;
  readonly #received: Buffer;
  readonly #responses: Buffer;
  readonly #vectors: Buffer;
  /** The same headers as 32-bit words. */
  readonly #receivedWords: Uint32Array;
  readonly #responseWords: Uint32Array;
  #count = 0;

  constructor(size: number, slotBytes: number) {
    this.#size = size;
    this.#slotBytes = slotBytes;
    // Unpooled buffers have their own memory outside the heap, which never moves.
    const allocate = (bytes: number): Buffer => Buffer.from(new ArrayBuffer(size * bytes));
    this.data = allocate(slotBytes);
    this.peers = allocate(peerBytes);
    this.#received = allocate(headerSize);
    this.#responses = allocate(headerSize);
    this.#vectors = allocate(2 * vectorSize);
    this.#receivedWords = new Uint32Array(this.#received.buffer);
    this.#responseWords = new Uint32Array(this.#responses.buffer);
    const point = (from: Buffer, at: number, to: Buffer, offset: number, length: number): void => {
      from.writeBigUInt64LE(addressOf(to) + BigInt(offset), at);
      from.writeUInt32LE(length, at + 8);
    };
    for (let i = 0; i < size; i++) {
      point(this.#vectors, i * vectorSize, this.data, i * slotBytes, slotBytes);
      point(this.#received, i * headerSize, this.peers, i * peerBytes, peerBytes);
      point(this.#received, i * headerSize + 16, this.#vectors, i * vectorSize, 1);
      point(this.#responses, i * headerSize + 16, this.#vectors, (size + i) * vectorSize, 1);
    }
  }

  /** Returns the number of datagrams. */
  receive(descriptor: number): number {
    return Math.max(0, recvmmsg(descriptor, this.#received, this.#size, 0, null));
  }

  lengthOf(i: number): number {
    return this.#receivedWords[i * 16 + 14]!;
  }

  /** The sender's struct sockaddr. */
  peerOf(i: number): Buffer {
    return this.peers.subarray(i * peerBytes, (i + 1) * peerBytes);
  }

  /** The sender's address as a map key. */
  senderOf(i: number): number | string {
    const at = i * peerBytes;
    return this.peers[at] === AF_INET
      ? this.peers.readInt32BE(at + 4)
      : this.peers.toString("latin1", at + 8, at + 24);
  }

  /** Queues the response to datagram `i`. It gets that datagram's ID. */
  respond(i: number, response: Buffer): void {
    const { data } = this;
    const at = i * this.#slotBytes;
    const [high, low] = [data[at]!, data[at + 1]!];
    data.set(response, at);
    data[at] = high;
    data[at + 1] = low;
    const slot = this.#count++;
    for (let word = 0; word < 3; word++)
      this.#responseWords[slot * 16 + word] = this.#receivedWords[i * 16 + word]!;
    const vector = (this.#size + slot) * vectorSize;
    this.#vectors.copyWithin(vector, i * vectorSize, i * vectorSize + 8);
    this.#vectors.writeUInt32LE(response.length, vector + 8);
  }

  /** Drops a response that cannot be sent, and continues with the next. */
  flush(descriptor: number): void {
    for (let sent = 0; sent < this.#count; )
      sent += Math.max(
        1,
        sendmmsg(descriptor, this.#responses.subarray(sent * headerSize), this.#count - sent, 0),
      );
    this.#count = 0;
  }
}
