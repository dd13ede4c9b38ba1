/** The batched path's device and socket, through koffi. All structures are built once; a call only updates their numbers. */
import { addressOf, errno, libc } from "../../../host/libc.ts";
import type { BatchPort } from "../../core/udp-tunnel/batch-pump.ts";
import { virtio } from "../../core/udp-tunnel/headers.ts";
import { type PacketMemory, receiveSlots, region, slotBytes } from "../../core/udp-tunnel/packet-memory.ts";
import { type Message, messagesMax } from "../../core/udp-tunnel/send-batch.ts";
import { AF_INET } from "../netlink/message.ts";
import { EAGAIN, read, write } from "./descriptor-io.ts";
import { DontFragment } from "./dont-fragment.ts";
import type { Poller } from "./poller.ts";
import type { TunnelTask } from "./protocol.ts";
import { SOL_UDP, UDP_GRO, UDP_SEGMENT } from "./socket.ts";

const EIO = 5;
const EINVAL = 22;
const EMSGSIZE = 90;

/** struct mmsghdr on a 64-bit machine. */
const header = {
  name: 0,
  nameLength: 8,
  iov: 16,
  iovLength: 24,
  control: 32,
  controlLength: 40,
  length: 56,
  bytes: 64,
} as const;
/** What a header points to: a struct iovec, a struct sockaddr_in, and a control message with one number. */
const detail = {
  base: 0,
  length: 8,
  address: 16,
  control: 32,
  level: 40,
  type: 44,
  value: 48,
  bytes: 64,
} as const;
const addressBytes = 16;
/** CMSG_SPACE of a number, and CMSG_LEN of UDP_SEGMENT's 16 bits. */
const controlBytes = 24;
const segmentControlLength = 18;

/** An array of struct mmsghdr, followed by the structures that they point to. */
class MessageVector {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly details: number;

  constructor(count: number) {
    this.details = count * header.bytes;
    this.bytes = new Uint8Array(this.details + count * detail.bytes);
    this.view = new DataView(this.bytes.buffer);
    for (let index = 0; index < count; index++) {
      this.point(index, header.iov, detail.base);
      this.point(index, header.control, detail.control);
      this.view.setUint32(index * header.bytes + header.iovLength, 1, true);
    }
  }

  point(index: number, field: number, target: number): void {
    const address = addressOf(this.bytes) + BigInt(this.details + index * detail.bytes + target);
    this.view.setBigUint64(index * header.bytes + field, address, true);
  }

  setBuffer(index: number, address: number, length: number): void {
    const at = this.details + index * detail.bytes;
    // A bigint would be allocated. Addresses have at most 48 bits, so a double is exact.
    this.view.setUint32(at + detail.base, address >>> 0, true);
    this.view.setUint32(at + detail.base + 4, address / 2 ** 32, true);
    this.view.setUint32(at + detail.length, length, true);
  }
}

export class KernelBatchPort implements BatchPort {
  readonly #task: TunnelTask;
  readonly #poller: Poller;
  readonly #dontFragment: DontFragment;
  readonly #base: number;
  readonly #fromDevice: Uint8Array;
  readonly #toDevice: Uint8Array;
  readonly #outgoing = new MessageVector(messagesMax);
  readonly #incoming = new MessageVector(receiveSlots);
  /** The headers that the kernel has overwritten. */
  #received = receiveSlots;
  readonly #sendmmsg: (fd: number, headers: Uint8Array, count: number, flags: number) => number = libc.func(
    "int sendmmsg(int, void *, unsigned int, int)",
  );
  readonly #recvmmsg: (
    fd: number,
    headers: Uint8Array,
    count: number,
    flags: number,
    timeout: null,
  ) => number = libc.func("int recvmmsg(int, void *, unsigned int, int, void *)");

  constructor(task: TunnelTask, { memory, poller }: { memory: PacketMemory; poller: Poller }) {
    this.#task = task;
    this.#poller = poller;
    this.#dontFragment = new DontFragment(task.socket);
    this.#base = Number(addressOf(memory.bytes));
    this.#fromDevice = memory.bytes.subarray(region.fromDevice - virtio.bytes);
    this.#toDevice = memory.bytes.subarray(region.toDevice - virtio.bytes);
    for (let slot = 0; slot < receiveSlots; slot++) {
      this.#incoming.setBuffer(slot, this.#base + region.receive + slot * slotBytes, slotBytes);
    }
    const { view, details } = this.#outgoing;
    for (let index = 0; index < messagesMax; index++) {
      const at = details + index * detail.bytes;
      this.#outgoing.point(index, header.name, detail.address);
      view.setUint32(index * header.bytes + header.nameLength, addressBytes, true);
      view.setUint16(at + detail.address, AF_INET, true);
      view.setUint16(at + detail.address + 2, task.port);
      view.setUint32(at + detail.control, segmentControlLength, true);
      view.setUint32(at + detail.level, SOL_UDP, true);
      view.setUint32(at + detail.type, UDP_SEGMENT, true);
    }
  }

  fromDevice(): number {
    return read(this.#task.device, this.#fromDevice, virtio.bytes + slotBytes) - virtio.bytes;
  }

  toDevice(length: number): "written" | "invalid" | "failed" {
    if (write(this.#task.device, this.#toDevice, virtio.bytes + length) >= 0) return "written";
    return errno() === EINVAL ? "invalid" : "failed";
  }

  fromHosts(): number {
    const { bytes, view } = this.#incoming;
    for (let slot = 0; slot < this.#received; slot++) {
      view.setUint32(slot * header.bytes + header.controlLength, controlBytes, true);
    }
    this.#received = Math.max(0, this.#recvmmsg(this.#task.socket, bytes, receiveSlots, 0, null));
    return this.#received;
  }

  lengthOf(slot: number): number {
    return this.#incoming.view.getInt32(slot * header.bytes + header.length, true);
  }

  segmentBytesOf(slot: number): number {
    const { view, details } = this.#incoming;
    const at = details + slot * detail.bytes;
    const hasControl = view.getInt32(slot * header.bytes + header.controlLength, true) > 0;
    const isRun = hasControl && view.getInt32(at + detail.type, true) === UDP_GRO;
    return (isRun && view.getInt32(at + detail.value, true)) || this.lengthOf(slot);
  }

  toHosts(messages: readonly Message[], first: number, end: number): number | "unsupported" | "failed" {
    const { bytes, view, details } = this.#outgoing;
    const count = end - first;
    for (let index = 0; index < count; index++) {
      const { host, start, length, segmentBytes } = messages[first + index]!;
      const at = details + index * detail.bytes;
      this.#outgoing.setBuffer(index, this.#base + start, length);
      view.setInt32(at + detail.address + 4, host);
      view.setUint16(at + detail.value, segmentBytes, true);
      view.setUint32(
        index * header.bytes + header.controlLength,
        length > segmentBytes ? controlBytes : 0,
        true,
      );
    }
    let sent = this.#sendmmsg(this.#task.socket, bytes, count, 0);
    if (sent < 0 && errno() === EAGAIN) {
      this.#poller.waitUntilWritable();
      sent = this.#sendmmsg(this.#task.socket, bytes, count, 0);
    }
    if (sent > 0) return sent;
    if (errno() === EMSGSIZE && messages[first]!.length === messages[first]!.segmentBytes) {
      this.#dontFragment.allowFragments();
      sent = this.#sendmmsg(this.#task.socket, bytes, 1, 0);
      this.#dontFragment.enforce();
      return sent > 0 ? sent : "failed";
    }
    // Before Linux 6.11, UDP_SEGMENT needs a device that computes checksums.
    return errno() === EIO ? "unsupported" : "failed";
  }
}
