/** The blocking calls of the tunnel's thread. */
import { errno, libc } from "../../../host/libc.ts";
import { read } from "./descriptor-io.ts";
import type { TunnelTask } from "./protocol.ts";

/** The error of a TUN descriptor whose device was deleted. */
const EBADFD = 77;
const POLLIN = 1;
const POLLOUT = 4;
const pollfdBytes = 8;
/** The `revents` of the third descriptor. */
const bellEvents = 2 * pollfdBytes + 6;
/** How long a send may wait for space in the socket's buffer before its packets are dropped. */
const sendWaitMsMax = 10;
/**
 * V8's only background thread may need a garbage collection of this thread while it compiles for it, and waits until this one runs.
 * So the thread wakes once more after its last packet.
 */
const lastWakeMs = 1000;

export class Poller {
  readonly #task: TunnelTask;
  readonly #inputs: Buffer;
  readonly #output: Buffer;
  #isIdle = false;
  readonly #scratch = Buffer.alloc(16);
  readonly #poll: (descriptors: Buffer, count: number, timeoutMs: number) => number = libc.func(
    "int poll(void *, unsigned long, int)",
  );

  constructor(task: TunnelTask) {
    this.#task = task;
    this.#inputs = pollfds([task.device, task.socket, task.bell], POLLIN);
    this.#output = pollfds([task.socket], POLLOUT);
  }

  /** Sleeps at most until there is a packet or a message from the agent. True if there is a message. */
  wait(): boolean {
    this.#isIdle = this.#poll(this.#inputs, 3, this.#isIdle ? -1 : lastWakeMs) === 0;
    if (this.#inputs[bellEvents] === 0) return false;
    read(this.#task.bell, this.#scratch, 8);
    return true;
  }

  waitUntilWritable(): void {
    this.#poll(this.#output, 1, sendWaitMsMax);
  }

  isDeviceGone(): boolean {
    return read(this.#task.device, this.#scratch, 0) < 0 && errno() === EBADFD;
  }
}

function pollfds(descriptors: readonly number[], events: number): Buffer {
  const bytes = Buffer.alloc(descriptors.length * pollfdBytes);
  descriptors.forEach((descriptor, at) => {
    bytes.writeInt32LE(descriptor, at * pollfdBytes);
    bytes.writeInt16LE(events, at * pollfdBytes + 4);
  });
  return bytes;
}
