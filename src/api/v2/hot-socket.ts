/**
 * A client's socket on the short way to /v2/keys. Node reads and writes it at first; once the client has shown that it stays, the socket is
 * lent to who does both for less (host/direct-socket). Whatever else is done to it ends the loan, and the client may earn another.
 */
import type { Socket } from "node:net";

/** To begin and end a loan costs system calls: not for who asks once or twice. */
const requestsBeforeLoan = 4;

export interface SocketLoan {
  write(bytes: Uint8Array): void;
  end(): void;
}

/** See host/direct-socket/direct-sockets.ts. */
export interface SocketLoans {
  borrow(socket: Socket, borrower: { take(chunk: Buffer): void; returned(): void }): SocketLoan | null;
}

export interface HotSocketModules {
  readonly socket: Socket;
  readonly loans: SocketLoans;
  /** Gets what is read during a loan, in place of the socket's `data`; the bytes are overwritten after the call. */
  readonly reader: { take(chunk: Buffer): void };
}

export class HotSocket {
  readonly #socket: Socket;
  readonly #loans: SocketLoans;
  readonly #reader: HotSocketModules["reader"];
  #loan: SocketLoan | null = null;
  #requests = 0;

  constructor(modules: HotSocketModules) {
    this.#socket = modules.socket;
    this.#loans = modules.loans;
    this.#reader = modules.reader;
  }

  /** The client does not take what was written; the socket's `drain` follows. */
  get needsDrain(): boolean {
    return this.#loan === null && this.#socket.writableNeedDrain;
  }

  /** One more request was answered. */
  served(): void {
    if (this.#loan === null) this.#requests++;
  }

  lendIfEarned(): void {
    if (this.#requests < requestsBeforeLoan) return;
    this.#requests = 0;
    this.#loan = this.#loans.borrow(this.#socket, this);
  }

  /** For the lender: what was read during the loan. */
  take(chunk: Buffer): void {
    this.#reader.take(chunk);
  }

  /** For the lender: the loan is over. */
  returned(): void {
    this.#loan = null;
  }

  /** The caller may overwrite `bytes` afterwards. */
  write(bytes: Uint8Array): void {
    if (this.#loan !== null) this.#loan.write(bytes);
    else this.#socket.write(Buffer.from(bytes));
  }

  /** One that is lent is never paused. */
  resume(): void {
    if (this.#loan === null) this.#socket.resume();
  }

  /** The socket itself, in Node's hands. */
  reclaim(): Socket {
    this.#loan?.end();
    return this.#socket;
  }
}
