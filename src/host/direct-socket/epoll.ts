/**
 * Descriptors that are watched for input together (epoll(7), level-triggered): the event loop sees one, and calls once for all that are ready.
 * The kernel is the queue: what is not read stays there, and those that stay ready take turns.
 */
import type { SocketCalls } from "./calls.ts";

const EPOLL_CLOEXEC = 0x80000;
const EPOLL_CTL_ADD = 1;
const EPOLL_CTL_DEL = 2;
const EPOLLIN = 1;
/** struct epoll_event in words of 32 bits: the events, then 64 bits of data. Only x64 has no padding between them. */
const eventWords = process.arch === "x64" ? 3 : 4;
const dataWord = eventWords - 2;
const eventsMax = 128;

export class Epoll {
  readonly #calls: SocketCalls;
  readonly #descriptor: number;
  readonly #watch: { close(): void };
  readonly #events = new Int32Array(eventsMax * eventWords);
  #found = 0;
  #taken = 0;

  /** `ready` is called in each turn of the loop in which any has input. Throws if the process has no descriptor left. */
  constructor(modules: { calls: SocketCalls; ready: () => void }) {
    this.#calls = modules.calls;
    this.#descriptor = modules.calls.epollCreate(EPOLL_CLOEXEC);
    if (this.#descriptor < 0) throw new Error("epoll_create1 failed");
    this.#watch = modules.calls.onReadable(this.#descriptor, modules.ready);
  }

  /** False: the kernel refuses. A descriptor that is closed leaves by itself. */
  add(descriptor: number): boolean {
    return this.#control(EPOLL_CTL_ADD, descriptor);
  }

  remove(descriptor: number): void {
    this.#control(EPOLL_CTL_DEL, descriptor);
  }

  /** Asks which are ready, unless some of the last answer have not had their turn. */
  look(): void {
    if (this.#taken < this.#found) return;
    this.#found = this.#calls.epollWait(this.#descriptor, this.#events, eventsMax, 0);
    this.#taken = 0;
  }

  /** The next that was ready then, which may have been removed since; null behind the last. */
  next(): number | null {
    return this.#taken < this.#found ? this.#events[this.#taken++ * eventWords + dataWord]! : null;
  }

  close(): void {
    this.#watch.close();
    this.#calls.close(this.#descriptor);
  }

  #control(operation: number, descriptor: number): boolean {
    const event = new Int32Array(eventWords);
    event[0] = EPOLLIN;
    event[dataWord] = descriptor;
    return this.#calls.epollControl(this.#descriptor, operation, descriptor, event) === 0;
  }
}
