/**
 * One gRPC call on one HTTP/2 stream: body bytes in, frames out, exactly one status. Both kinds of method stand on it; a unary
 * method is a stream of one message each way, and the call itself is what its handler is given.
 *
 *   open --respond--> answering --end/fail--> done
 *   open --fail--> done (trailers-only)        any --RST, deadline, lost connection--> done (aborted)
 */

import { emptyBytes, uint32BE } from "../../../base/bytes.ts";
import { Cancellation, type CancelSignal } from "../../../base/cancel.ts";
import { Instant } from "../../../base/ids.ts";
import { type Account, Claim, MemoryKind } from "../../../base/memory-account.ts";
import type { Clock, Timer } from "../../../base/ports.ts";
import { ErrorCode } from "../../../host/http2/error-code.ts";
import { copyBytesMax } from "../../../host/http2/output.ts";
import type { RequestHeaders } from "../../../host/http2/request-headers.ts";
import type { Http2Stream, StreamListener } from "../../../host/http2/stream.ts";
import { GrpcCode } from "../../state/wire/grpc-code.ts";
import { GrpcFrameError, grpcFrame, grpcPrefixBytes, writeGrpcFrame } from "../../state/wire/grpc-frame.ts";
import type { Codec, Init } from "../../state/wire/protobuf.ts";
import type { Writer } from "../../state/wire/protobuf-writer.ts";
import { type GrpcStatus, serverBehind } from "../../state/wire/status.ts";
import { answerHeaders, okTrailers, trailersOf, trailersOnly } from "./answer-headers.ts";
import { GrpcError } from "./errors.ts";
import { GrpcMessages } from "./grpc-messages.ts";
import {
  authEnablePath,
  authenticatePath,
  type GrpcObserver,
  type GrpcStream,
  type Metadata,
  type UnaryCall,
  type UnaryMethod,
  type UnaryReply,
} from "./grpc-method.ts";
import { grpcPieces } from "./grpc-pieces.ts";
import type { Inflater } from "./inflate.ts";
import { moreMessages, noMessage } from "./refusals.ts";
import { connectionClosing, deadlineStatus, movesOnlyIfDisconnected } from "./retry-rules.ts";
import { statusOfFailure } from "./status-of-failure.ts";

/** One for all: thousands of calls are alive when the collector comes, and it copies what they are made of. */
const ignore = (): void => {};

/** Calls of this service end within the request timeout. Others may last, and keep a watcher and several promises meanwhile. */
const kvService = "/etcdserverpb.KV/";
const kvCallBytes = 2048;
const otherCallBytes = 6 * 1024;

/** A write outlives its deadline by this much, so that the client's own timer ends it first, with the status that the client expects. */
const writeGraceMs = 2000;

/** What the calls of one connection share. */
export interface CallContext {
  /** Longest request message (etcd.md section 1). */
  readonly receiveBytesMax: number;
  readonly inflater: Inflater;
  /** Where one small frame after the other is put together. */
  readonly scratch: Buffer;
  /** Reused to encode each unary response. */
  readonly writer: Writer;
  /** Ends a call whose handler has failed. */
  fail(call: GrpcCall, error: unknown): void;
  /** Makes the call's client connect to another server. */
  sendAway(client: Client): void;
  /** The call is over, one way or the other. */
  done(call: GrpcCall): void;
}

/** The other end of a connection. */
export interface Client {
  /** The user that its certificate names. */
  readonly user: string | null;
  readonly address: string | undefined;
  readonly account: Account;
  /** Sends GOAWAY, and closes once the open calls have ended. False if it was closing already. */
  shutdown(): boolean;
}

class ClientMetadata implements Metadata {
  readonly certificateUser: string | undefined;
  readonly address: string | undefined;
  private readonly headers: RequestHeaders;

  constructor(headers: RequestHeaders, { user, address }: Client) {
    this.certificateUser = user ?? undefined;
    this.address = address;
    this.headers = headers;
  }

  get(name: string): string | undefined {
    return this.headers.get(name);
  }
}

export class GrpcCall extends Claim implements GrpcStream, UnaryCall, UnaryReply, StreamListener {
  readonly path: string;
  readonly metadata: Metadata;
  /** Of a unary call; set before the handler sees it. */
  message: Uint8Array = emptyBytes;
  /** Set for a unary call, which has no handler that listens: functions for each call would outweigh it. */
  unary: UnaryMethod | null = null;
  /** Of a streaming call, among those of its server. */
  number = 0;
  mayHaveWritten = false;
  private served = false;
  /** A reply that comes at once waits for the frames behind the message, which usually end the request. */
  private isHandling = false;
  onMessage: (message: Uint8Array) => void = ignore;
  onHalfClose: () => void = ignore;
  onDrain: () => void = ignore;
  onDone: () => void = ignore;
  private readonly stream: Http2Stream;
  private readonly client: Client;
  private readonly context: CallContext;
  private readonly observer: GrpcObserver;
  private readonly startedAt: number;
  private readonly isBrief: boolean;
  /** Null while each frame has been one whole message, and once the call is done. */
  private messages: GrpcMessages | null = null;
  /** Made when somebody asks for the signal: most calls end without one. */
  private cancellation: Cancellation | undefined;
  private isAborted = false;
  private deadline: Timer | undefined;
  private responded = false;
  private done = false;
  private paused = false;
  /** The client has half-closed, and the handler does not know yet. */
  private ended = false;

  /** Without an options object, because there is one call per request. */
  constructor(
    headers: RequestHeaders,
    stream: Http2Stream,
    client: Client,
    context: CallContext,
    observer: GrpcObserver,
  ) {
    super(client.account);
    this.metadata =
      client.user === null && headers.path !== authenticatePath && headers.path !== authEnablePath
        ? headers
        : new ClientMetadata(headers, client);
    this.path = headers.path;
    this.stream = stream;
    this.client = client;
    this.context = context;
    this.observer = observer;
    this.startedAt = this.observer.started(this.path, this.metadata);
    this.isBrief = this.path.startsWith(kvService);
    if (this.isBrief) this.hold(MemoryKind.requests, kvCallBytes + headers.bytes);
    else this.hold(MemoryKind.streams, otherCallBytes + headers.bytes);
  }

  get memory(): Claim {
    return this;
  }

  get signal(): CancelSignal {
    if (this.cancellation === undefined) {
      this.cancellation = new Cancellation();
      if (this.isAborted) this.cancellation.abort();
    }
    return this.cancellation;
  }

  /** Ends the call after `timeoutMs` (grpc-timeout). */
  expireAfter(timeoutMs: number, clock: Clock): void {
    const expire = (): void => this.end(deadlineStatus(this.mayHaveWritten));
    this.deadline = clock.at(Instant(clock.now() + timeoutMs), () => {
      if (this.mayHaveWritten) this.deadline = clock.at(Instant(clock.now() + writeGraceMs), expire);
      else expire();
    });
  }

  write(message: Uint8Array): boolean {
    if (this.done) return true;
    this.respond();
    return this.stream.write(grpcFrame(message));
  }

  writePieces(pieces: readonly Uint8Array[]): boolean {
    if (this.done) return true;
    this.respond();
    const { front, large } = grpcPieces(pieces, this.context.scratch);
    let ready = this.stream.writeBorrowed(front);
    for (const piece of large) ready = this.stream.write(piece);
    return ready;
  }

  /** A message goes out; before the first one, the headers. */
  private respond(): void {
    if (!this.responded) {
      this.responded = true;
      this.stream.respond(answerHeaders);
    }
    this.observer.sent(this.path);
  }

  pause(): void {
    this.paused = true;
    this.stream.pause();
  }

  resume(): void {
    if (!this.paused || this.done) return;
    this.paused = false;
    this.deliver();
    if (!this.paused) this.stream.resume();
  }

  resolve(response: Uint8Array | readonly Uint8Array[]): void {
    if (this.done) return;
    if (this.isHandling) this.later(this.resolve, response);
    else if (response instanceof Uint8Array) this.answerWith(response);
    else if (response.length <= 1) this.answerWith(response[0] ?? emptyBytes);
    else this.answerInPieces(response);
  }

  send<Shape>(codec: Codec<Shape>, response: Init<Shape>): void {
    if (this.isHandling) this.resolve(codec.encode(response));
    else if (!this.done) {
      const { writer } = this.context;
      writeGrpcFrame(writer, codec, response);
      this.answer(writer.buffer, writer.length);
      writer.reset();
    }
  }

  reject(error: unknown): void {
    if (this.isHandling) this.later(this.reject, error);
    else this.context.fail(this, error);
  }

  private later<Value>(settle: (value: Value) => void, value: Value): void {
    queueMicrotask(() => settle.call(this, value));
  }

  private answerWith(message: Uint8Array): void {
    if (message.length > copyBytesMax) this.answerInPieces([message]);
    else this.answer(grpcFrame(message), grpcPrefixBytes + message.length);
  }

  /** The answer of a unary call and its success in one. The frame is copied. */
  private answer(frame: Buffer, length: number): void {
    this.observer.sent(this.path);
    this.stream.answer(answerHeaders, frame, okTrailers, length);
    this.finish(GrpcCode.OK, false);
  }

  /** The same, of one message that is in pieces; they are not joined. */
  private answerInPieces(pieces: readonly Uint8Array[]): void {
    this.writePieces(pieces);
    this.stream.end(okTrailers);
    this.finish(GrpcCode.OK, false);
  }

  end(status: GrpcStatus): void {
    if (this.done) return;
    const movesOn = status.message === serverBehind && movesOnlyIfDisconnected(this.metadata);
    if (movesOn) this.context.sendAway(this.client);
    // The gRPC library itself repeats a refused stream, on its next connection.
    if (movesOn && !this.responded) this.stream.reset(ErrorCode.REFUSED_STREAM);
    else this.stream.end(this.responded ? trailersOf(status) : trailersOnly(status));
    this.finish(status.code, status.code !== GrpcCode.OK);
  }

  /** Body bytes of the client. */
  data(chunk: Uint8Array, start: number, end: number, ended: boolean): void {
    if (this.done) return;
    this.ended = ended;
    if (this.messages === null && !this.paused && this.isOneMessage(chunk, start, end)) {
      this.takeMessage(chunk.subarray(start + grpcPrefixBytes, end));
      this.halfClose();
      return;
    }
    if (end > start) {
      this.messages ??= this.openMessages();
      this.messages.push(chunk.subarray(start, end));
    }
    this.deliver();
  }

  drained(): void {
    if (!this.done) this.onDrain();
  }

  closing(): void {
    if (this.mayHaveWritten) this.end(connectionClosing);
  }

  aborted(): void {
    if (!this.done) this.finish(GrpcCode.CANCELED, true);
  }

  /** The usual frame: one whole uncompressed message, with nothing before or behind it. */
  private isOneMessage(chunk: Uint8Array, start: number, end: number): boolean {
    const length = end - start - grpcPrefixBytes;
    if (length < 0 || length > this.context.receiveBytesMax) return false;
    return chunk[start] === 0 && uint32BE(chunk, start + 1) === length;
  }

  private openMessages(): GrpcMessages {
    const { receiveBytesMax, inflater } = this.context;
    const inflated = (error: GrpcError | null): void => {
      if (error) this.end(statusOfFailure(error));
      else this.deliver();
    };
    const encoding = this.metadata.get("grpc-encoding");
    return new GrpcMessages({ receiveBytesMax, encoding }, { claim: this, inflater, inflated });
  }

  private deliver(): void {
    const messages = this.messages;
    try {
      while (messages !== null && !this.done && !this.paused) {
        const message = messages.next();
        if (message === null) break;
        this.takeMessage(message);
      }
    } catch (error) {
      if (!(error instanceof GrpcFrameError) && !(error instanceof GrpcError)) throw error;
      this.end(statusOfFailure(error));
    }
    this.messages?.settle();
    this.halfClose();
  }

  private takeMessage(message: Uint8Array): void {
    this.observer.received(this.path);
    if (this.unary === null) this.onMessage(message);
    else if (this.served) this.end(moreMessages);
    else {
      this.served = true;
      // A call that may last must not keep the socket's whole chunk alive.
      this.message = this.isBrief ? message : new Uint8Array(message);
      this.hold(MemoryKind.requests, message.length);
      this.handle(this.unary);
    }
  }

  private handle(method: UnaryMethod): void {
    this.isHandling = true;
    try {
      method.handle(this, this);
    } catch (error) {
      this.reject(error);
    }
    this.isHandling = false;
  }

  /** Tells the handler that nothing more comes, once it has read everything. */
  private halfClose(): void {
    if (!this.ended || this.done || this.paused || this.messages?.isInflating) return;
    this.ended = false;
    if (this.messages === null || this.messages.atBoundary) {
      if (this.unary === null) this.onHalfClose();
      else if (!this.served) this.end(noMessage);
    } else this.end({ code: GrpcCode.INTERNAL, message: "unexpected EOF" });
  }

  /** The status is decided; nothing of the client is of interest any more. */
  private finish(code: number, abort: boolean): void {
    this.done = true;
    this.deadline?.cancel();
    this.release();
    this.messages?.close();
    this.messages = null;
    this.observer.handled(this.path, code, this.startedAt);
    if (this.paused) this.stream.resume();
    this.context.done(this);
    this.onDone();
    this.isAborted = abort;
    if (abort) this.cancellation?.abort();
  }
}
