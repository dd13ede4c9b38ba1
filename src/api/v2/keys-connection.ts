/** One client's connection on the short way to /v2/keys: its socket, driven by http1/'s state machine. */

import type { Socket } from "node:net";
import { Instant } from "../../base/ids.ts";
import { type Account, Claim, MemoryKind } from "../../base/memory-account.ts";
import type { Clock, Timer } from "../../base/ports.ts";
import { Http1Connection, type Http1Request, type Http1Sink } from "../../http/http1/connection.ts";
import type { RequestHead } from "../../http/http1/request-head.ts";
import { relayedHeader } from "../../store/kv.ts";
import { accountOf } from "../connection-memory.ts";
import type { InputReader, InputTurns } from "../transport/input-turns.ts";
import { hasForm, isFormType } from "./form.ts";
import { HotAnswer, type ResponseWriters } from "./hot-answer.ts";
import type { Credentials, Keys } from "./keys.ts";

const limits = { path: "/v2/keys", headBytesMax: 8 * 1024, bodyBytesMax: 64 * 1024 };
/** Of requests behind the one that is answered; then the client is not read any more. */
const heldBytesMax = 128 * 1024;
/** The objects of one request, or of the watcher that it makes. */
const requestBytes = 2048;
/** For the rest of a request whose beginning is there. */
const requestTimeoutMs = 30_000;

/** The port that accepted the connection (keys-port.ts). */
export interface ConnectionOwner extends ResponseWriters {
  readonly keys: Keys;
  readonly clock: Clock;
  readonly input: InputTurns;
  readonly isClosing: boolean;
  /** True if the fast path serves this request target. */
  takes(target: string): boolean;
  /** True if the fast path serves this Host header. */
  serves(host: string): boolean;
  /** The connection has closed, or was handed over to Node's HTTP server. */
  left(connection: KeysConnection): void;
}

export interface KeysConnectionModules {
  readonly port: ConnectionOwner;
  readonly socket: Socket;
  /** Hands the socket to the server that knows all of HTTP. */
  readonly giveAway: () => void;
}

/** What a head says of every request that has the same. */
interface Sender {
  readonly head: RequestHead;
  readonly credentials: Credentials;
  /** Whether a body would be one. */
  readonly sendsForms: boolean;
  /** False: the request is for somebody else. */
  readonly isServed: boolean;
}

export class KeysConnection implements Http1Sink, InputReader {
  readonly account: Account;
  /** Input that is not handled yet, and output that waits in the socket. */
  readonly #buffers: Claim;
  #partialBytes = 0;
  readonly #user: string | null;
  readonly #address: string | undefined;
  readonly #port: ConnectionOwner;
  readonly #socket: Socket;
  readonly #giveAway: () => void;
  readonly #http1 = new Http1Connection(limits, this);
  #sender: Sender | null = null;
  #answer: HotAnswer | null = null;
  #isGone = false;
  /** Pieces of input that wait for their turn. */
  #keptChunks = 0;
  /** What is for the other server: handed on when no more input waits, since all of it is. */
  #leaving: Buffer[] | null = null;
  #deadline: Timer | undefined;
  readonly #onData = (chunk: Buffer): void => {
    this.#buffers.hold(MemoryKind.requests, chunk.length);
    this.#port.input.read(this, chunk);
  };
  readonly #onDrain = (): void => this.#drained();
  readonly #onClose = (): void => this.#closed();

  constructor(options: { readonly user: string | null }, modules: KeysConnectionModules) {
    this.account = accountOf(modules.socket);
    this.#buffers = new Claim(this.account);
    this.#user = options.user;
    this.#address = modules.socket.remoteAddress;
    this.#port = modules.port;
    this.#socket = modules.socket;
    this.#giveAway = modules.giveAway;
  }

  start(): void {
    this.#socket.on("data", this.#onData).on("drain", this.#onDrain).on("close", this.#onClose);
    this.#socket.resume();
  }

  closeIfIdle(): void {
    if (this.#answer === null) this.#socket.destroySoon();
  }

  // What the turns of input ask.

  take(chunk: Buffer): void {
    if (this.#leaving !== null) {
      this.#leaving.push(chunk);
      return;
    }
    this.#http1.receive(chunk);
    this.#buffers.hold(MemoryKind.requests, -chunk.length);
    this.#holdPartial();
    if (this.#http1.held > 0 || this.#deadline !== undefined) this.#watchRequest();
  }

  get isClosed(): boolean {
    return this.#isGone;
  }

  /** A client that waits for its answer sends nothing more: only who does is stopped. */
  pause(): void {
    if (++this.#keptChunks > 1) this.#socket.pause();
  }

  resume(): void {
    this.#keptChunks--;
    if (this.#leaving !== null) this.#handOn(this.#leaving);
    else this.#readOn();
  }

  // What the state machine tells.

  takes(target: string, head: RequestHead): boolean {
    return this.#senderOf(head).isServed && this.#port.takes(target);
  }

  request({ method, target, head, body }: Http1Request): void {
    const { credentials, sendsForms } = this.#senderOf(head);
    const answer = new HotAnswer(method !== "HEAD", this.#port, this.#socket, this);
    this.#answer = answer;
    answer.hold(MemoryKind.requests, requestBytes + 2 * (target.length + body.length));
    const at = target.indexOf("?");
    const path = at < 0 ? target.slice(limits.path.length) : target.slice(limits.path.length, at);
    const query = at < 0 ? "" : target.slice(at + 1);
    const form = body.length > 0 && sendsForms && hasForm(method) ? body.toString("latin1") : "";
    this.#port.keys.serve({ method, path, query, form }, credentials, answer);
  }

  giveAway(bytes: Buffer): void {
    this.#socket.pause();
    this.#leaving = [bytes];
    this.#handOn(this.#leaving);
  }

  wrote(): void {
    if (this.#socket.writableNeedDrain) this.#buffers.holdUnsent(this.#socket.writableLength);
  }

  #holdPartial(): void {
    const { held } = this.#http1;
    if (held !== this.#partialBytes) this.#buffers.hold(MemoryKind.requests, held - this.#partialBytes);
    this.#partialBytes = held;
  }

  /** The answer has left, or is on its way. */
  answered(): void {
    this.#answer = null;
    if (this.#port.isClosing) this.#socket.destroySoon();
    // A client that does not take its answers is not asked for more.
    else if (!this.#socket.writableNeedDrain) this.#next();
  }

  #handOn(pieces: readonly Buffer[]): void {
    if (this.#keptChunks > 0) return;
    const socket = this.#socket;
    this.#leave();
    socket.off("data", this.#onData).off("drain", this.#onDrain).off("close", this.#onClose);
    const bytes = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    if (bytes.length > 0) socket.unshift(bytes);
    this.#giveAway();
  }

  #senderOf(head: RequestHead): Sender {
    if (this.#sender?.head === head) return this.#sender;
    const certificateUser = head.get(relayedHeader) === undefined ? this.#user : null;
    const credentials = { authorization: head.get("authorization"), certificateUser, address: this.#address };
    const sendsForms = isFormType(head.get("content-type"));
    this.#sender = { head, credentials, sendsForms, isServed: this.#port.serves(head.host) };
    return this.#sender;
  }

  #drained(): void {
    this.#buffers.holdUnsent(0);
    if (this.#answer) this.#answer.onDrain();
    else if (this.#http1.isAnswering) this.#next();
  }

  /** Requests that came together are answered a turn apart, so that everybody has his. */
  #next(): void {
    if (this.#http1.held === 0) {
      this.#http1.answered();
      return;
    }
    setImmediate(() => {
      if (this.#isGone || this.#answer !== null || !this.#http1.isAnswering) return;
      this.#http1.answered();
      this.#holdPartial();
      this.#watchRequest();
      this.#readOn();
    });
  }

  /** Nobody keeps a place by half a request; and a client that sends without end is not read without end. */
  #watchRequest(): void {
    if (this.#isGone) return;
    const isPartial = this.#http1.held > 0 && !this.#http1.isAnswering;
    if (!isPartial) {
      this.#deadline?.cancel();
      this.#deadline = undefined;
    } else if (this.#deadline === undefined) {
      const { clock } = this.#port;
      this.#deadline = clock.at(Instant(clock.now() + requestTimeoutMs), () => this.#socket.destroy());
    }
    if (this.#http1.held >= heldBytesMax) this.#socket.pause();
  }

  #readOn(): void {
    if (this.#isGone || this.#leaving !== null) return;
    if (this.#keptChunks <= 1 && this.#http1.held < heldBytesMax) this.#socket.resume();
  }

  #closed(): void {
    this.#leave();
    this.#answer?.onClose();
  }

  #leave(): void {
    this.#isGone = true;
    this.#buffers.release();
    this.#answer?.release();
    this.#deadline?.cancel();
    this.#port.left(this);
  }
}
