/** A raw socket of IP, non-blocking: opened, read when the event loop says so, closed. */

import { errnoName } from "../../../host/errno.ts";
import type { Family } from "../../core/address.ts";
import { AF_INET, AF_INET6 } from "../netlink/message.ts";
import type { ProbeCalls } from "./calls.ts";
import { ProbeError } from "./errors.ts";
import { addressIn } from "./socket-address.ts";

/** SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC */
const rawType = 3 | 0o4000 | 0o2000000;
/** What answers say is in their first bytes; the rest of a packet is cut off. */
const receiveBytes = 256;
/** Packets read in one turn of the loop; the rest waits for the next. */
const packetsPerTurnMax = 256;

type Received = (packet: Buffer, from: Buffer) => void;

export class RawSocket {
  readonly fd: number;
  readonly #calls: ProbeCalls;
  readonly #buffer = Buffer.alloc(receiveBytes);
  readonly #from = Buffer.alloc(28);
  readonly #readable: { close(): void };
  readonly #family: Family;
  readonly #received: Received;
  #open = true;

  /** `received` gets each packet and its sender's address, in buffers that are used again. Throws probe.unavailable. */
  constructor(family: Family, protocol: number, calls: ProbeCalls, received: Received) {
    this.#calls = calls;
    this.#family = family;
    this.#received = received;
    this.fd = calls.socket(family === "ipv4" ? AF_INET : AF_INET6, rawType, protocol);
    if (this.fd < 0) throw unavailable(calls.errno());
    this.#readable = calls.onReadable(this.fd, () => this.read());
  }

  /** What an old kernel does not know is left as it is. */
  set(level: number, option: number, value: Buffer): void {
    this.#calls.setsockopt(this.fd, level, option, value, value.length);
  }

  close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#readable.close();
    this.#calls.close(this.fd);
  }

  /**
   * Hands over what has arrived. Who is about to give up waiting calls it, too: after a time in which this process stood still, timers come
   * before packets.
   */
  read(): void {
    const from = addressIn(this.#family, this.#from);
    for (let count = 0; this.#open && count < packetsPerTurnMax; count++) {
      const size = Buffer.from([this.#from.length, 0, 0, 0]);
      const length = this.#calls.recvfrom(this.fd, this.#buffer, receiveBytes, 0, this.#from, size);
      if (length < 0) return;
      this.#received(this.#buffer.subarray(0, length), from);
    }
  }
}

function unavailable(errno: number): ProbeError {
  const advice = errno === 1 ? "; the agent requires CAP_NET_RAW" : "";
  return new ProbeError(`failed to open raw socket for probes: ${errnoName(errno)}${advice}`, {
    code: "probe.unavailable",
    errno,
  });
}
