/**
 * The seam between the handlers of api/v3 and whatever carries gRPC: a table of methods by full path. Handlers see whole
 * messages as bytes and never a header frame, so node:http2 can be replaced without touching one (store/api/DESIGN.md).
 */

import type { CancelSignal } from "../../../base/cancel.ts";
import type { Claim } from "../../../base/memory-account.ts";
import type { Reply } from "../../../base/reply.ts";
import type { Codec, Init } from "../../state/wire/protobuf.ts";
import type { GrpcStatus } from "../../state/wire/status.ts";

/** Request metadata; names are lower-case. A name sent several times gives its values joined by comma, as in HTTP. */
export interface Metadata {
  /** Who the certificate of the connection says the client is. */
  readonly certificateUser?: string | undefined;
  /** The client's IP address. May be absent except for the two paths below, to save other calls an allocation. */
  readonly address?: string | undefined;
  get(name: string): string | undefined;
}

export const authenticatePath = "/etcdserverpb.Auth/Authenticate";
export const authEnablePath = "/etcdserverpb.Auth/AuthEnable";

/** One unary call. `message` is the request without framing or compression, a view that is valid for good. The
 * handler may replace it once it is decoded, to free the buffer behind it. */
export interface UnaryCall {
  readonly path: string;
  message: Uint8Array;
  /** What the call holds of the memory budget. */
  readonly memory?: Claim | undefined;
  readonly metadata: Metadata;
  /** Aborted when the client cancels, its deadline passes or its connection is lost. */
  readonly signal: CancelSignal;
  /** Set by the handler before it starts a write. From then on the call must not end in a way that clients repeat (retry-rules.ts). */
  mayHaveWritten?: boolean;
}

/**
 * One streaming call. The handler sets the three callbacks before it returns. After `signal` is aborted or `end` was called
 * no callback runs and `write` does nothing.
 */
export interface GrpcStream {
  readonly path: string;
  readonly metadata: Metadata;
  readonly signal: CancelSignal;
  readonly memory?: Claim | undefined;
  /** A message of the client. Not called while reading is paused. */
  onMessage: (message: Uint8Array) => void;
  /** The client sends nothing more; the stream stays open for answers. */
  onHalfClose: () => void;
  /** The outbox is empty again after `write` returned false. */
  onDrain: () => void;
  /** The call is over, in whatever way. Set by whoever keeps something for the call. */
  onDone?: () => void;
  /** Queues one message. False means "taken, but wait for onDrain": the outbox is at its maximum. */
  write(message: Uint8Array): boolean;
  /** As `write`, for a message in pieces that may be shared with other streams, where the carrier can do that. */
  writePieces?(pieces: readonly Uint8Array[]): boolean;
  /** Stops and continues reading from the client; what it sends meanwhile waits at its side (HTTP/2 flow control). */
  pause(): void;
  resume(): void;
  /** Ends the call after what was written. Code 0 is success. */
  end(status: GrpcStatus): void;
}

export interface UnaryReply extends Reply<Uint8Array | readonly Uint8Array[]> {
  /** As `resolve`, where the carrier can encode the response into its own buffer. If encoding throws, the reply is not settled. */
  send?<Shape>(codec: Codec<Shape>, response: Init<Shape>): void;
}

export interface UnaryMethod {
  readonly kind: "unary";
  /** Replies with the encoded response, a large one in pieces. An error that is no GrpcError becomes Unknown. */
  handle(call: UnaryCall, reply: UnaryReply): void;
}
export interface StreamMethod {
  readonly kind: "server_stream" | "bidi_stream";
  handle(stream: GrpcStream): void;
}
export type GrpcMethod = UnaryMethod | StreamMethod;

/** By full path, `/etcdserverpb.KV/Range`. */
export type GrpcMethods = ReadonlyMap<string, GrpcMethod>;

/** Told about every call; the source of the `grpc_server_*` counters. Paths outside the table are not reported. */
export interface GrpcObserver {
  /** The result is handed back to `handled`: when the call began, if anybody measures that. */
  started(path: string, metadata?: Metadata): number;
  handled(path: string, code: number, started?: number): void;
  received(path: string): void;
  sent(path: string): void;
}

export const noObserver: GrpcObserver = { started: () => 0, handled() {}, received() {}, sent() {} };
