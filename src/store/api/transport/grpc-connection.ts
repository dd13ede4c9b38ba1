/** One client's socket, driven by http2/'s state machine: its bytes in, the output out, and a bound on what waits to leave. */

import type { Socket } from "node:net";
import { Instant } from "../../../base/ids.ts";
import { type Account, droppedMessage, MemoryKind } from "../../../base/memory-account.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { accountOf } from "../../../host/connections/connection-memory.ts";
import { Http2Connection, type Http2Sink } from "../../../host/http2/connection.ts";
import type { Http2Error } from "../../../host/http2/errors.ts";
import type { Http2Options } from "../../../host/http2/options.ts";
import type { RequestHeaders } from "../../../host/http2/request-headers.ts";
import type { Http2Stream } from "../../../host/http2/stream.ts";
import type { Flusher } from "./flusher.ts";
import type { InputReader, InputTurns } from "./input-turns.ts";

/** Messages wait in their streams' outboxes while the socket holds this much that the client does not take. */
const socketBytesMax = 256 * 1024;
/** A client that takes nothing and goes on asking is not read any more: even headers and acknowledgements add up. */
const unreadBytesMax = 1024 * 1024;
/** For the last bytes, GOAWAY among them, to leave before the socket is torn down. */
const lingerMs = 1000;

/** For the first SETTINGS to come; whoever says no more than the preface is no client. */
const greetingTimeoutMs = 10_000;

/** When a silent client is asked whether it is there, and how long it has to answer. */
export interface KeepaliveOptions {
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** Where its calls go. */
export interface GrpcConnectionOwner {
  opened(connection: GrpcConnection, stream: Http2Stream, headers: RequestHeaders, ended: boolean): void;
  closed(connection: GrpcConnection): void;
}

export class GrpcConnection implements Http2Sink, InputReader {
  /** Who the client's certificate says it is. */
  readonly user: string | null;
  readonly address: string | undefined;
  readonly account: Account;
  private readonly transport: Socket;
  private readonly owner: GrpcConnectionOwner;
  private readonly flusher: Flusher;
  private readonly input: InputTurns;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly http2: Http2Connection;
  private readonly keepalive: KeepaliveOptions;
  private isOver = false;
  /** What the account holds for an incomplete frame, and for the socket. */
  private partialBytes = 0;
  private unsentBytes = 0;
  /** Pieces of input that wait for their turn (input-turns.ts). */
  private keptChunks = 0;
  private linger: Timer | undefined;
  private lastRead: Instant;
  private silence: Timer | undefined;
  private pingAck: Timer | undefined;

  constructor(
    options: { http2: Http2Options; keepalive: KeepaliveOptions; user?: string | null },
    modules: {
      socket: Socket;
      owner: GrpcConnectionOwner;
      flusher: Flusher;
      input: InputTurns;
      clock: Clock;
      logger: Logger;
    },
  ) {
    this.user = options.user ?? null;
    this.address = modules.socket.remoteAddress;
    this.account = accountOf(modules.socket);
    this.account.holder.resume = () => this.readOn();
    this.account.holder.drop = () => {
      this.http2.shed(droppedMessage);
      this.destroy();
    };
    this.transport = modules.socket;
    this.owner = modules.owner;
    this.flusher = modules.flusher;
    this.input = modules.input;
    this.clock = modules.clock;
    this.logger = modules.logger;
    this.keepalive = options.keepalive;
    this.lastRead = this.clock.now();
    this.http2 = new Http2Connection(options.http2, this);
  }

  /** Begins to read. */
  start(): void {
    const socket = this.transport;
    socket.on("data", (chunk: Buffer) => {
      this.lastRead = this.clock.now();
      this.account.add(MemoryKind.requests, chunk.length);
      this.input.read(this, chunk);
      if (this.account.mustPause()) socket.pause();
    });
    socket.on("drain", () => {
      this.holdUnsent(0);
      this.readOn();
      this.http2.pump(true);
    });
    socket.on("error", (error) => {
      this.logger.debug({ error: error.message }, "gRPC connection failed");
    });
    socket.on("close", () => {
      this.linger?.cancel();
      this.silence?.cancel();
      this.pingAck?.cancel();
      this.http2.lost();
      this.owner.closed(this);
    });
    socket.resume();
    this.after(greetingTimeoutMs, () => {
      if (this.http2.greeted) this.listen();
      else this.destroy();
    });
  }

  get socket(): Socket {
    return this.transport;
  }

  get bytesRead(): number {
    return this.transport.bytesRead;
  }

  get bytesWritten(): number {
    return this.transport.bytesWritten;
  }

  /** Lets the open calls finish, then closes. */
  shutdown(): boolean {
    const wasOpen = this.http2.state === "open";
    this.http2.shutdown();
    return wasOpen;
  }

  /** Closes at once. The statuses of open writes leave first, if the socket takes them. */
  destroy(): void {
    this.http2.abandon("closing the connection");
    this.flush();
    this.transport.destroy();
  }

  opened(stream: Http2Stream, headers: RequestHeaders, ended: boolean): void {
    this.owner.opened(this, stream, headers, ended);
  }

  outputReady(): void {
    this.flusher.later(this);
  }

  pingDelayed(untilMs: number): void {
    this.pingAck?.cancel();
    this.pingAck = this.clock.at(Instant(untilMs), () => this.http2.acknowledgePing(this.clock.now()));
  }

  buffered(buffer: Uint8Array, count: 1 | -1): void {
    this.account.addBuffer(buffer, count);
  }

  over(failure: Http2Error | null): void {
    if (failure) this.logger.debug({ error: failure.message }, "HTTP/2 protocol error on gRPC connection");
    this.isOver = true;
    this.flusher.later(this);
  }

  /** One piece of input, now or kept from an earlier turn. */
  take(chunk: Buffer): void {
    this.http2.receive(chunk, this.lastRead);
    const { partialBytes } = this.http2;
    this.account.add(MemoryKind.requests, partialBytes - this.partialBytes - chunk.length);
    this.partialBytes = partialBytes;
  }

  get isClosed(): boolean {
    return this.transport.destroyed;
  }

  /** Input of this connection waits for its turn. Most clients then wait, too: to stop and start a socket costs more than to read it. */
  pause(): void {
    if (++this.keptChunks > 1) this.transport.pause();
  }

  /** A piece of input that waited is handled. */
  resume(): void {
    this.keptChunks--;
    if (this.transport.isPaused()) this.readOn();
  }

  private readOn(): void {
    if (this.keptChunks > 1 || this.transport.writableLength >= unreadBytesMax) return;
    if (!this.account.mustPause()) this.transport.resume();
  }

  private holdUnsent(bytes: number): void {
    if (bytes !== this.unsentBytes) this.account.add(MemoryKind.responses, bytes - this.unsentBytes);
    this.unsentBytes = bytes;
  }

  /** Hands the output to the socket. */
  flush(): void {
    const socket = this.transport;
    if (socket.destroyed) return;
    const pieces = this.http2.takeOutput();
    if (pieces.length > 1) socket.cork();
    for (const piece of pieces) socket.write(piece);
    if (pieces.length > 1) socket.uncork();
    if (this.isOver) {
      this.close();
      return;
    }
    const waiting = socket.writableLength;
    this.http2.recycleOutput(waiting === 0);
    this.holdUnsent(socket.writableNeedDrain ? waiting : 0);
    if (waiting >= unreadBytesMax) socket.pause();
    this.http2.pump(waiting < socketBytesMax || !socket.writableNeedDrain);
  }

  /** Waits for a silence of the keepalive interval, and then pings into it. */
  private listen(): void {
    const { intervalMs, timeoutMs } = this.keepalive;
    const heard = this.lastRead;
    const left = heard + intervalMs - this.clock.now();
    if (left > 0) {
      this.after(left, () => this.listen());
      return;
    }
    this.http2.ping();
    this.after(timeoutMs, () => {
      if (this.lastRead > heard) this.listen();
      else this.destroy();
    });
  }

  private after(ms: number, then: () => void): void {
    this.silence = this.clock.at(Instant(this.clock.now() + ms), then);
  }

  /** Closes when the last bytes have left, or were not taken in time. */
  private close(): void {
    if (this.linger) return;
    this.linger = this.clock.at(Instant(this.clock.now() + lingerMs), () => this.transport.destroy());
    this.transport.destroySoon();
  }
}
