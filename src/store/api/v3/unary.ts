/**
 * What all unary methods of api/v3 share: decode, call the KvClient, encode; store errors become etcd's statuses. A method
 * says only which messages and which call.
 */

import { assert } from "../../../base/assert.ts";
import { emptyBytes } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import { type Reply, replyWith, startAfter } from "../../../base/reply.ts";
import { type Caller, type CallOptions, KvError, type KvReply, type Pieces } from "../../state/kv.ts";
import { GrpcCode } from "../../state/wire/grpc-code.ts";
import type { Codec, Init } from "../../state/wire/protobuf.ts";
import { isAmbiguous, WireError } from "../../state/wire/protobuf-reader.ts";
import { type GrpcStatus, statusOfKvError } from "../../state/wire/status.ts";
import { GrpcError } from "../transport/errors.ts";
import type { UnaryCall, UnaryMethod, UnaryReply } from "../transport/grpc-method.ts";
import { statusForClient } from "../transport/retry-rules.ts";
import type { Gate } from "./gate.ts";

type Start<Request, Response> = (request: Request, options: CallOptions, reply: KvReply<Response>) => void;

interface UnaryOptions<Request, Response> {
  /** The same call without promises, which is used if the store has it. */
  readonly start?: Start<Request, Response> | undefined;
  /** Whether the request can change the store. Without it, none can. */
  readonly writes?: boolean | ((request: Request) => boolean);
}

/** Makes the method of one rpc. `options.raw` of the call is the encoding of the decoded request. */
export function unary<Request, Response>(
  request: Codec<Request>,
  response: Codec<Response>,
  gate: Gate,
  call: (request: Request, options: CallOptions) => Promise<Response>,
  {
    start = (decoded, options, reply) => replyWith(reply, call(decoded, options)),
    writes = false,
  }: UnaryOptions<Request, Response> = {},
): UnaryMethod {
  const make = (asked: UnaryCall, caller: Caller, reply: KvReply<Response>): void => {
    const { message, signal, memory } = asked;
    asked.message = emptyBytes;
    let decoded: Request;
    let raw = message;
    try {
      decoded = request.decode(message, "reject");
    } catch (error) {
      decoded = decodeRequest(request, message);
      assert(isAmbiguous(error), "only duplicates may fail strict decoding alone");
      // The bytes go on to the log or to another server, which must read the same request as this one.
      raw = request.encode(decoded as Init<Request>);
    }
    asked.mayHaveWritten = typeof writes === "boolean" ? writes : writes(decoded);
    start(decoded, { signal, raw, caller, memory }, reply);
  };
  const makeLater = (asked: UnaryCall, admitted: Promise<Caller>, reply: KvReply<Response>): void =>
    startAfter(admitted, reply, (caller) => {
      // The client may have been told that nothing ran.
      if (asked.signal.aborted) throw new KvError("kv.canceled");
      make(asked, caller, reply);
    });
  return {
    kind: "unary",
    handle(asked, encoded) {
      const reply = new EncodingReply(response, asked, encoded);
      try {
        const admitted = gate.admit(asked.path, asked.metadata);
        if (admitted instanceof Promise) makeLater(asked, admitted, reply);
        else make(asked, admitted, reply);
      } catch (error) {
        reply.reject(error);
      }
    },
  };
}

/** The store may reply while it applies entries, so a failure to encode ends only this call. */
class EncodingReply<Response> implements Reply<Response | Pieces> {
  private readonly codec: Codec<Response>;
  private readonly call: UnaryCall;
  private readonly reply: UnaryReply;

  constructor(codec: Codec<Response>, call: UnaryCall, reply: UnaryReply) {
    this.codec = codec;
    this.call = call;
    this.reply = reply;
  }

  resolve(response: Response | Pieces): void {
    try {
      // A whole response is a valid subset of itself; the compiler cannot see that through a type parameter.
      const message = response as Init<Response>;
      if (Array.isArray(response)) this.reply.resolve(response);
      else if (this.reply.send) this.reply.send(this.codec, message);
      else this.reply.resolve(this.codec.encode(message));
    } catch (error) {
      this.reject(error);
    }
  }

  reject(error: unknown): void {
    this.reply.reject(toGrpcError(error, this.call));
  }
}

/** The decoded message of a unary call; malformed bytes are the client's Internal error, as with grpc-go. */
export function decodeRequest<Request>(codec: Codec<Request>, message: Uint8Array): Request {
  return decoded(codec, message, "grpc: error unmarshalling request");
}

/** The same for a message of a stream, of which grpc-go speaks in other words. */
export function decodeStreamed<Request>(codec: Codec<Request>, message: Uint8Array): Request {
  return decoded(codec, message, "grpc: failed to unmarshal the received message");
}

function decoded<Request>(codec: Codec<Request>, message: Uint8Array, refusal: string): Request {
  try {
    return codec.decode(message);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    const why = error.code === "wire.cut" ? "unexpected EOF" : error.message;
    throw new GrpcError(GrpcCode.INTERNAL, `${refusal}: ${why}`, { cause: error });
  }
}

/** KvError in etcd's words; everything else as it is. */
function toGrpcError(error: unknown, { path, metadata, mayHaveWritten = false }: UnaryCall): unknown {
  if (!(error instanceof KvError)) return error;
  const { code, message } = statusForClient(error, { kind: "unary", path, metadata, mayHaveWritten });
  return new GrpcError(code, message, { cause: error });
}

/** The status that ends a stream for `error`. */
export function streamStatus(error: unknown): GrpcStatus {
  if (error instanceof KvError) return statusOfKvError(error);
  if (error instanceof GrpcError) return { code: error.detail.status, message: error.message };
  return { code: GrpcCode.UNKNOWN, message: messageOf(error) };
}
