/**
 * A gateway call as an HTTP exchange: JSON of the request is the body, a stream's answers are lines. The response may run
 * while the request's body is still open.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { claimOf, type HttpClaim } from "../../../host/connections/http-memory.ts";
import { type GrpcStatus, serverBehind } from "../../state/wire/status.ts";
import type { InputTurns } from "../transport/input-turns.ts";
import type { Carrier, CarrierListener, FailureForm } from "./carrier.ts";
import { nextSlice, Outbox } from "./outbox.ts";
import { type InputSink, PacedInput } from "./paced-input.ts";
import { errorBody, httpStatusOf, streamErrorBody } from "./status.ts";

/** What a client may still send after its call has failed, so that it gets to read why; then it is cut off. */
const discardedBytesMax = 16 * 1024 * 1024;

export class HttpCarrier implements Carrier, InputSink {
  readonly memory: HttpClaim;
  readonly input: PacedInput;
  private readonly request: IncomingMessage;
  private readonly response: ServerResponse;
  private readonly outbox: Outbox;
  private listener: CarrierListener | undefined;
  private over = false;
  private isLast = false;
  private discarded = 0;

  constructor(request: IncomingMessage, response: ServerResponse, modules: { turns: InputTurns }) {
    this.memory = claimOf(request);
    this.request = request;
    this.response = response;
    this.input = new PacedInput({ turns: modules.turns, source: request, sink: this });
    this.outbox = new Outbox({
      send: (text) => {
        const isReady = response.write(text);
        if (!isReady) this.memory.holdUnsent(response.writableLength);
        return isReady;
      },
      drained: () => {
        if (!this.over) this.listener?.drained();
      },
      broken: () => response.destroy(),
    });
  }

  start(listener: CarrierListener): void {
    this.listener = listener;
    const request = this.request;
    request.on("data", (chunk: Buffer) => this.input.read(chunk));
    request.on("end", () => this.input.end());
    request.on("error", () => {}); // the response closes too
    this.response.on("drain", () => {
      this.memory.holdUnsent(0);
      this.outbox.resume();
    });
    this.response.on("close", () => {
      this.outbox.discard();
      listener.aborted();
    });
  }

  take(chunk: Buffer): void {
    if (this.over) this.discard(chunk.length);
    else this.listener?.input(chunk);
  }

  ended(): void {
    if (!this.over) this.listener?.inputEnded();
  }

  get isClosed(): boolean {
    return this.request.socket.destroyed;
  }

  line(pieces: Iterator<string>): boolean {
    this.head(200);
    return this.outbox.add(followed("", pieces, "\n"));
  }

  answer(pieces: Iterator<string>): void {
    this.over = true;
    this.head(200);
    const { text, done } = nextSlice(pieces);
    // A small answer leaves in one piece with its length.
    if (done) this.finish(text);
    else {
      this.outbox.add(followed(text, pieces, ""));
      this.outbox.close(() => this.finish(""));
    }
  }

  fail(status: GrpcStatus, form: FailureForm): void {
    this.over = true;
    const response = this.response;
    const body = form === "stream" ? `${streamErrorBody(status)}\n` : errorBody(status);
    if (!response.headersSent) this.head(httpStatusOf(status.code));
    // Patroni repeats a request on the same server after any complete response, and tries another only after a broken one.
    if (status.message === serverBehind)
      this.outbox.close(() => response.write(body, () => response.destroy()));
    else this.outbox.close(() => this.finish(body));
  }

  end(): void {
    this.over = true;
    this.head(200);
    this.outbox.close(() => this.finish(""));
  }

  last(): void {
    this.isLast = true;
    if (!this.response.headersSent) this.response.setHeader("connection", "close");
  }

  private head(status: number): void {
    const response = this.response;
    if (response.headersSent || response.destroyed) return;
    response.setHeader("content-type", "application/json");
    if (status === 200) response.setHeader("grpc-metadata-content-type", "application/grpc");
    response.statusCode = status;
  }

  private finish(text: string): void {
    const response = this.response;
    if (!response.headersSent) response.setHeader("content-length", Buffer.byteLength(text));
    response.end(text);
    if (this.isLast) response.once("finish", () => this.request.socket.destroySoon());
    this.input.release();
  }

  private discard(bytes: number): void {
    this.discarded += bytes;
    if (this.discarded > discardedBytesMax) this.request.socket.destroy();
  }
}

/** `before`, the pieces, `after`. */
function* followed(before: string, pieces: Iterator<string>, after: string): Generator<string, void, void> {
  yield before;
  for (let piece = pieces.next(); !piece.done; piece = pieces.next()) yield piece.value;
  yield after;
}
