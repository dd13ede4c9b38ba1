/**
 * One attempt of a unary call, as HTTP/2 frames on a connection of its own to a host's real gRPC server. Resets, GOAWAY and a closed
 * connection have the results that grpc-go gives them.
 */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { Flag, FrameType, frameHeaderBytes, int31Max, preface } from "../../../src/host/http2/frame.ts";
import { HpackDecoder } from "../../../src/host/http2/hpack/decoder.ts";
import { encodeHeaders } from "../../../src/host/http2/hpack/encode.ts";
import { GrpcCode } from "../../../src/store/state/wire/grpc-code.ts";
import { decodeGrpcMessage, grpcFrame, grpcPrefixBytes } from "../../../src/store/state/wire/grpc-frame.ts";
import type { GrpcStatus } from "../../../src/store/state/wire/status.ts";
import type { SeededRandom } from "../../support/random.ts";
import { data, headers, reset, settings } from "../../unit/host/http2/support.ts";
import type { Life } from "./host.ts";
import type { SimProcess, Turns } from "./turns.ts";

export interface GrpcRequest {
  readonly path: string;
  readonly message: Uint8Array;
  readonly timeoutMs: number;
}

export type AttemptResult =
  | { readonly type: "response"; readonly message: Uint8Array }
  | { readonly type: "status"; readonly status: GrpcStatus }
  /** The server declared that it has not processed the stream. gRPC then repeats any request. */
  | { readonly type: "unprocessed" };

const streamId = 1;
/** RFC 9113, section 7. */
const refusedStream = 7;
const cancel = 8;

const failure = (code: number, message: string): AttemptResult => ({
  type: "status",
  status: { code, message },
});

export class GrpcAttempt {
  readonly #result = Promise.withResolvers<AttemptResult>();
  readonly result: Promise<AttemptResult> = this.#result.promise;
  readonly #life: Life;
  readonly #turns: Turns;
  readonly #latencyMs: number;
  readonly #socket: Duplex;
  readonly #hpack = new HpackDecoder({ listBytesMax: int31Max });
  readonly #body: Buffer[] = [];
  #input = Buffer.alloc(0);

  constructor(
    { path, message, timeoutMs }: GrpcRequest,
    modules: { life: Life; turns: Turns; random: SeededRandom },
  ) {
    const { life, turns, random } = modules;
    this.#life = life;
    this.#turns = turns;
    this.#latencyMs = random.between(0.05, 1);
    this.#socket = new Duplex({
      read() {},
      write: (chunk: Buffer, _encoding, written) => {
        // The server reuses its buffers.
        const copy = Buffer.from(chunk);
        this.#deliver(null, () => this.#receive(copy));
        written();
      },
    });
    this.#socket.on("close", this.#closed);
    life.watchers.add(this.#closed);
    const block = encodeHeaders([
      [":method", "POST"],
      [":scheme", "http"],
      [":path", path],
      [":authority", "simulation"],
      ["content-type", "application/grpc"],
      ["te", "trailers"],
      ["grpc-timeout", `${Math.ceil(timeoutMs * 1000)}u`],
    ]);
    const frames = [
      Buffer.from(preface, "latin1"),
      settings(),
      headers(streamId, Flag.END_HEADERS, block),
      data(streamId, grpcFrame(message), Flag.END_STREAM),
    ];
    this.#deliver(life.process, () => {
      const socket = Object.assign(this.#socket, {
        bytesRead: 0,
        bytesWritten: 0,
        destroySoon: () => this.#socket.destroy(),
      });
      life.grpc!.accept(socket as Socket);
      socket.push(Buffer.concat(frames));
    });
  }

  /** The client's own deadline has passed. */
  expire(): void {
    this.#deliver(this.#life.process, () => this.#socket.push(reset(streamId, cancel)));
    this.#result.resolve(failure(GrpcCode.DEADLINE_EXCEEDED, "context deadline exceeded"));
  }

  close(): void {
    this.#life.watchers.delete(this.#closed);
    this.#deliver(this.#life.process, () => this.#socket.destroy());
  }

  readonly #closed = (): void => {
    this.#deliver(null, () =>
      this.#result.resolve(failure(GrpcCode.UNAVAILABLE, "error reading from server: EOF")),
    );
  };

  /** The latency is constant, so that the connection keeps its order. */
  #deliver(to: SimProcess | null, work: () => void): void {
    this.#turns.after(this.#latencyMs, to, work);
  }

  #receive(chunk: Buffer): void {
    this.#input = Buffer.concat([this.#input, chunk]);
    while (this.#input.length >= frameHeaderBytes) {
      const frame = this.#input;
      const end = frameHeaderBytes + frame.readUIntBE(0, 3);
      if (end > frame.length) return;
      this.#input = frame.subarray(end);
      const result = this.#handleFrame(frame[3]!, frame.subarray(frameHeaderBytes, end));
      if (result) this.#result.resolve(result);
    }
  }

  #handleFrame(type: number, payload: Buffer): AttemptResult | null {
    switch (type) {
      case FrameType.DATA:
        this.#body.push(payload);
        return null;
      case FrameType.HEADERS:
        return this.#handleHeaders(payload);
      case FrameType.RST_STREAM: {
        const code = payload.readUInt32BE(0);
        if (code === refusedStream) return { type: "unprocessed" };
        return failure(
          code === cancel ? GrpcCode.CANCELED : GrpcCode.INTERNAL,
          "stream terminated by RST_STREAM",
        );
      }
      case FrameType.GOAWAY:
        return payload.readUInt32BE(0) < streamId ? { type: "unprocessed" } : null;
      default:
        return null;
    }
  }

  #handleHeaders(block: Buffer): AttemptResult | null {
    const { fields } = this.#hpack.decode(block, 0, block.length);
    const values = new Map(fields.map(({ name, value }) => [name, value]));
    if (!values.has("grpc-status")) return null;
    const code = Number(values.get("grpc-status"));
    if (code !== GrpcCode.OK) return failure(code, decodeGrpcMessage(values.get("grpc-message") ?? ""));
    return { type: "response", message: Buffer.concat(this.#body).subarray(grpcPrefixBytes) };
  }
}
