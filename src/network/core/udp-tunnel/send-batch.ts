/**
 * Outgoing datagrams, stored back to back and grouped into the messages of one sendmmsg call. A message is a run of
 * datagrams for one host, all of one size except that the last may be shorter, which the kernel splits again (UDP_SEGMENT).
 */
import { type TunnelCounters, tunnelCounter } from "./counters.ts";
import { udpSegmentsMax } from "./headers.ts";
import { offloadBit, type SharedOffloads } from "./offloads.ts";
import { region, sendBytes } from "./packet-memory.ts";

export const messagesMax = 64;
/** The largest UDP payload over IPv4. */
const messageBytesMax = 65_507;

export interface Message {
  host: number;
  /** Offset in the packet memory. */
  start: number;
  length: number;
  /** The size of each datagram. */
  segmentBytes: number;
}

export interface MessageSink {
  /**
   * Sends the messages from `first` up to `end`, in order. Returns how many were sent; if none, why the first was not:
   * `unsupported` if the route's device cannot send runs.
   */
  toHosts(messages: readonly Message[], first: number, end: number): number | "unsupported" | "failed";
}

export class SendBatch {
  readonly #sink: MessageSink;
  readonly #counters: TunnelCounters;
  readonly #offloads: SharedOffloads;
  readonly #messages = Array.from({ length: messagesMax }, emptyMessage);
  readonly #single = [emptyMessage()];
  #count = 0;
  #end: number = region.send;

  constructor(modules: { port: MessageSink; counters: TunnelCounters; offloads: SharedOffloads }) {
    this.#sink = modules.port;
    this.#counters = modules.counters;
    this.#offloads = modules.offloads;
  }

  /** Adds a datagram and returns the offset at which the caller must write it, before the next call. */
  add(host: number, length: number): number {
    if (this.#end + length > region.send + sendBytes) this.flush();
    if (this.#continuesRun(host, length)) {
      this.#messages[this.#count - 1]!.length += length;
    } else {
      if (this.#count === messagesMax) this.flush();
      fill(this.#messages[this.#count++]!, host, this.#end, length);
    }
    this.#end += length;
    return this.#end - length;
  }

  flush(): void {
    let next = 0;
    while (next < this.#count) {
      const result = this.#sink.toHosts(this.#messages, next, this.#count);
      if (result === "unsupported") this.#offloads[0]! &= ~offloadBit.gso;
      if (typeof result === "string") this.#sendSeparately(this.#messages[next++]!);
      else for (let sent = 0; sent < result; sent++) this.#countSent(this.#messages[next++]!);
    }
    this.#count = 0;
    this.#end = region.send;
  }

  #continuesRun(host: number, length: number): boolean {
    if (this.#count === 0 || (this.#offloads[0]! & offloadBit.gso) === 0) return false;
    const last = this.#messages[this.#count - 1]!;
    return (
      last.host === host &&
      length <= last.segmentBytes &&
      last.length % last.segmentBytes === 0 &&
      last.length < udpSegmentsMax * last.segmentBytes &&
      last.length + length <= messageBytesMax
    );
  }

  /** The kernel rejects a run whose datagrams exceed the path MTU, but fragments a single datagram. */
  #sendSeparately({ host, start, length, segmentBytes }: Message): void {
    const single = this.#single[0]!;
    for (let offset = 0; offset < length; offset += segmentBytes) {
      fill(single, host, start + offset, Math.min(segmentBytes, length - offset));
      if (length > segmentBytes && this.#sink.toHosts(this.#single, 0, 1) === 1) {
        this.#countSent(single);
        continue;
      }
      // The socket is full or the host unreachable, so the rest would fail too.
      this.#counters[tunnelCounter.failed]! += Math.ceil((length - offset) / segmentBytes);
      return;
    }
  }

  #countSent({ length, segmentBytes }: Message): void {
    this.#counters[tunnelCounter.sent]! += Math.ceil(length / segmentBytes);
    this.#counters[tunnelCounter.sentBytes]! += length;
  }
}

function emptyMessage(): Message {
  return { host: 0, start: 0, length: 0, segmentBytes: 0 };
}

function fill(message: Message, host: number, start: number, length: number): void {
  message.host = host;
  message.start = start;
  message.length = length;
  message.segmentBytes = length;
}
