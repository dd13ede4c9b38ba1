/**
 * Sockets of busy clients, read and written by system calls of our own. For each read Node allocates a buffer and enters JavaScript anew; for
 * each write it makes a request object. Here all that is ready is read in one go into one buffer, and answers leave together.
 *
 * A socket is only borrowed. Node keeps the descriptor and does all that is not the usual case: when a read brings no bytes (the end, an
 * error), or the kernel does not take a write whole, the socket goes back, and its events tell the rest as they always do.
 */
import type { Socket } from "node:net";
import type { Clock } from "../../base/ports.ts";
import type { TurnBudget } from "../../base/turn-budget.ts";
import type { SocketCalls } from "./calls.ts";
import { Epoll } from "./epoll.ts";

const MSG_NOSIGNAL = 0x4000;
const bufferBytes = 64 * 1024;
/** Time of one turn for reading, as in api/transport/input-turns.ts. */
const mostMs = 0.5;
const leastMs = 0.2;
/**
 * Reads that are made before any is looked at, and writes that leave together. Going back and forth between the kernel's code and ours
 * slows both: measured, this gains a tenth over single reads and eight writes. More gains nothing.
 */
const callsTogetherMax = 32;
/** For looking at them all: gets of large values would otherwise add up in one turn. A chosen limit. */
const togetherMsMax = 2;
/** No further read is begun with less room than this. */
const readBytesMin = 16 * 1024;

/** What is used of a socket's `_handle`, which Node does not document. The executable brings its Node, and the tests run on that one. */
interface StreamHandle {
  readonly fd: number;
  readStart(): number;
  readStop(): number;
}

export interface Borrower {
  /** In place of the socket's `data`. The bytes are overwritten after the call. */
  take(chunk: Buffer): void;
  /** The socket is Node's again, with all that was written. */
  returned(): void;
}

export interface Loan {
  /** Sent before the loop goes on. The caller may overwrite `bytes` at once. */
  write(bytes: Uint8Array): void;
  /** Gives the socket back: before it is paused, written to or ended, and after it was closed. Idempotent. */
  end(): void;
}

interface Borrowed {
  readonly socket: Socket;
  readonly handle: StreamHandle;
  /** Somebody else's from the moment the socket is destroyed. */
  readonly descriptor: number;
  readonly borrower: Borrower;
  isReturned: boolean;
}

interface Received {
  readonly from: Borrowed;
  /** Null: the end, or an error. */
  readonly chunk: Buffer | null;
}

export class DirectSockets {
  readonly #calls: SocketCalls;
  readonly #clock: Clock;
  readonly #turn: TurnBudget;
  readonly #epoll: Epoll;
  /** By descriptor. */
  readonly #borrowed = new Map<number, Borrowed>();
  readonly #inputMemory = new ArrayBuffer(bufferBytes);
  readonly #input = Buffer.from(this.#inputMemory);
  readonly #output = new ArrayBuffer(bufferBytes);
  /** What lies in the output, one behind the other. */
  #unsent: { readonly to: Borrowed; readonly bytes: Uint8Array }[] = [];
  #unsentBytes = 0;
  #hasTick = false;
  #isClosed = false;

  /** Throws if the process has no descriptor left. */
  constructor(modules: { calls: SocketCalls; clock: Clock; turn: TurnBudget }) {
    this.#calls = modules.calls;
    this.#clock = modules.clock;
    this.#turn = modules.turn;
    this.#epoll = new Epoll({ calls: modules.calls, ready: () => this.#readReady() });
  }

  /** Null for a socket with TLS, and one for which Node has anything left to do. */
  borrow(socket: Socket, borrower: Borrower): Loan | null {
    if (this.#isClosed || !isAtRest(socket)) return null;
    const handle = handleOf(socket);
    if (handle === null) return null;
    const descriptor = handle.fd;
    if (!this.#epoll.add(descriptor)) return null;
    // Behind the back of the stream: it believes that it reads, so it does not begin again.
    handle.readStop();
    const borrowed = { socket, handle, descriptor, borrower, isReturned: false };
    this.#borrowed.set(descriptor, borrowed);
    return { write: (bytes) => this.#write(borrowed, bytes), end: () => this.#end(borrowed) };
  }

  /** Gives all back. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const borrowed of this.#borrowed.values()) this.#end(borrowed);
    this.#epoll.close();
  }

  #readReady(): void {
    if (this.#isClosed) return;
    const endsAt = this.#turn.until(mostMs, leastMs);
    this.#epoll.look();
    do {
      const received = this.#receive();
      if (received.length === 0 && !this.#lookAfterAnswers()) return;
      const lateAt = this.#clock.now() + togetherMsMax;
      for (const each of received) this.#deliver(each, lateAt);
    } while (this.#clock.now() < endsAt);
  }

  /** Where requests were answered at once, their clients may have asked again: that saves a turn. Else the loop has work to begin. */
  #lookAfterAnswers(): boolean {
    if (this.#unsent.length === 0) return false;
    this.#flush();
    this.#epoll.look();
    return true;
  }

  /** Of some that were ready at the last look; valid until the next call. */
  #receive(): Received[] {
    const received: Received[] = [];
    for (let at = 0; received.length < callsTogetherMax && bufferBytes - at >= readBytesMin; ) {
      const descriptor = this.#epoll.next();
      if (descriptor === null) break;
      const from = this.#borrowed.get(descriptor);
      if (from === undefined) continue;
      const room = new Uint8Array(this.#inputMemory, at);
      const bytes = isOpen(from) ? Math.max(0, this.#calls.recv(descriptor, room, room.length, 0)) : 0;
      received.push({ from, chunk: bytes === 0 ? null : this.#input.subarray(at, at + bytes) });
      at += bytes;
    }
    return received;
  }

  /** What came before it may have ended its loan, or taken all the time: then the bytes go the usual way, on which they can wait. */
  #deliver({ from, chunk }: Received, lateAt: number): void {
    if (chunk !== null && isOpen(from) && !from.isReturned && this.#clock.now() < lateAt) {
      from.borrower.take(chunk);
      return;
    }
    this.#end(from);
    if (chunk !== null && isOpen(from)) from.socket.unshift(Buffer.from(chunk));
  }

  #write(to: Borrowed, bytes: Uint8Array): void {
    if (this.#unsent.length === callsTogetherMax || this.#unsentBytes + bytes.length > bufferBytes)
      this.#flush();
    if (bytes.length > bufferBytes || to.isReturned) {
      this.#send(to, bytes);
      return;
    }
    const copy = new Uint8Array(this.#output, this.#unsentBytes, bytes.length);
    copy.set(bytes);
    this.#unsentBytes += bytes.length;
    this.#unsent.push({ to, bytes: copy });
    // Most answers are made by promises, and a tick comes after them all.
    if (!this.#hasTick) process.nextTick(this.#onTick);
    this.#hasTick = true;
  }

  readonly #onTick = (): void => {
    this.#hasTick = false;
    this.#flush();
  };

  #flush(): void {
    const unsent = this.#unsent;
    this.#unsent = [];
    this.#unsentBytes = 0;
    for (const { to, bytes } of unsent) this.#send(to, bytes);
  }

  #send(to: Borrowed, bytes: Uint8Array): void {
    if (!isOpen(to)) return;
    const sent = to.isReturned ? 0 : this.#calls.send(to.descriptor, bytes, bytes.length, MSG_NOSIGNAL);
    if (sent === bytes.length) return;
    to.socket.write(Buffer.from(bytes.subarray(Math.max(0, sent))));
    this.#giveBack(to);
  }

  #end(borrowed: Borrowed): void {
    this.#flush();
    this.#giveBack(borrowed);
  }

  #giveBack(borrowed: Borrowed): void {
    if (borrowed.isReturned) return;
    borrowed.isReturned = true;
    const { handle, descriptor, borrower } = borrowed;
    if (this.#borrowed.get(descriptor) === borrowed) this.#borrowed.delete(descriptor);
    if (isOpen(borrowed)) {
      this.#epoll.remove(descriptor);
      handle.readStart();
    }
    borrower.returned();
  }
}

/** Null once the socket is destroyed. */
function handleOf(socket: Socket): StreamHandle | null {
  return (socket as unknown as { _handle: StreamHandle | null })._handle;
}

function isOpen({ socket }: Borrowed): boolean {
  return handleOf(socket) !== null;
}

function isAtRest(socket: Socket): boolean {
  const flows = socket.readable && socket.writable && socket.readableFlowing === true;
  return flows && socket.readableLength === 0 && socket.writableLength === 0 && !("encrypted" in socket);
}
