/**
 * What streaming methods of api/v3 share. `admitted` puts the gate before a stream without losing what the client sends
 * meanwhile. `answerWithStream` serves an rpc of one request and many answers from an AsyncIterable, pulled only as fast as
 * the client reads.
 */
import { MemoryKind } from "../../../base/memory-account.ts";
import { type Caller, type CallOptions, KvError, type Pieces } from "../../state/kv.ts";
import { GrpcCode } from "../../state/wire/grpc-code.ts";
import type { Codec, Init } from "../../state/wire/protobuf.ts";
import { statusOfKvError } from "../../state/wire/status.ts";
import type { GrpcStream, StreamMethod } from "../transport/grpc-method.ts";
import { noMessage } from "../transport/refusals.ts";
import { statusForClient } from "../transport/retry-rules.ts";
import type { Gate } from "./gate.ts";
import { decodeStreamed, streamStatus } from "./unary.ts";

/**
 * Runs `handle` for an admitted caller; everybody else's stream ends with the reason. So does an open one that needs a leader
 * when there is none for too long.
 */
export function admitted(
  kind: StreamMethod["kind"],
  gate: Gate,
  handle: (stream: GrpcStream, caller: Caller) => void,
): StreamMethod {
  const open = (stream: GrpcStream, caller: Caller): void => {
    const lost = (error = new KvError("kv.no-leader")): void => stream.end(statusOfKvError(error));
    const stop = gate.untilLeaderLost?.(stream.metadata, lost);
    if (stop) stream.onDone = stop;
    handle(stream, caller);
  };
  return {
    kind,
    handle(stream) {
      try {
        const caller = gate.admit(stream.path, stream.metadata);
        if (!(caller instanceof Promise)) {
          open(stream, caller);
          return;
        }
        stream.pause();
        const start = (known: Caller): void => {
          if (stream.signal.aborted) return;
          open(stream, known);
          stream.resume();
        };
        caller.then(start).catch((error: unknown) => fail(stream, kind, error));
      } catch (error) {
        fail(stream, kind, error);
      }
    },
  };
}

/** The method of an rpc with one request and a stream of answers. */
export function answerWithStream<Request, Response>(
  request: Codec<Request>,
  response: Codec<Response>,
  gate: Gate,
  call: (request: Request, options: CallOptions) => AsyncIterable<NoInfer<Response> | Pieces>,
): StreamMethod {
  return admitted("server_stream", gate, (stream, caller) => {
    let asked = false;
    stream.onMessage = (message) => {
      if (asked) return;
      asked = true;
      // A copy, so that a long stream does not keep the socket's whole chunk alive.
      stream.memory?.hold(MemoryKind.streams, message.length);
      void answer(new Uint8Array(message));
    };
    stream.onHalfClose = () => {
      if (!asked) stream.end(noMessage);
    };
    let drained: (() => void) | null = null;
    stream.onDrain = () => drained?.();
    const answer = async (message: Uint8Array): Promise<void> => {
      try {
        const decoded = decodeStreamed(request, message);
        const { signal, memory } = stream;
        for await (const piece of call(decoded, { signal, raw: message, caller, memory })) {
          if (stream.signal.aborted) return;
          const encoded = Array.isArray(piece) ? piece : [response.encode(piece as Init<Response>)];
          if (!writePieces(stream, encoded)) await untilDrained(stream, (resume) => (drained = resume));
        }
        stream.end({ code: GrpcCode.OK, message: "" });
      } catch (error) {
        fail(stream, "server_stream", error);
      }
    };
  });
}

/** Sends one message. False: wait for `onDrain`. */
export function writePieces(stream: GrpcStream, pieces: Pieces): boolean {
  if (stream.writePieces) return stream.writePieces(pieces);
  return stream.write(pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces));
}

function fail(stream: GrpcStream, kind: StreamMethod["kind"], error: unknown): void {
  const call = { kind, path: stream.path, metadata: stream.metadata, mayHaveWritten: false };
  stream.end(error instanceof KvError ? statusForClient(error, call) : streamStatus(error));
}

/** Resolves when the outbox is empty again; rejects with `kv.canceled` when the client is gone. */
function untilDrained(stream: GrpcStream, register: (resume: () => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(new KvError("kv.canceled"));
    if (stream.signal.aborted) onAbort();
    stream.signal.addEventListener("abort", onAbort, { once: true });
    register(() => {
      stream.signal.removeEventListener("abort", onAbort);
      resolve();
    });
  });
}
