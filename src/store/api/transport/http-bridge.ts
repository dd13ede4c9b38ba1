/**
 * Serves HTTP/2 requests that are not gRPC. Each stream becomes an in-memory HTTP/1.1 connection to the port's HTTP server, so routes,
 * guards and limits are the same for both protocols, and one connection may mix such requests with gRPC calls.
 */
import { type ClientRequest, type IncomingMessage, request, type Server } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { emptyBytes } from "../../../base/bytes.ts";
import { ErrorCode } from "../../../host/http2/error-code.ts";
import { encodeHeaders } from "../../../host/http2/hpack/encode.ts";
import type { RequestHeaders } from "../../../host/http2/request-headers.ts";
import type { Http2Stream } from "../../../host/http2/stream.ts";

/** Open requests over all connections. Further streams are refused, which tells the client that it may retry. */
const requestsMax = 4096;
/** One connection must not be able to take them all. */
const requestsPerConnectionMax = 512;
/** A redirect repeats the URL, and escaping can triple its length. */
const responseHeadBytesMax = 256 * 1024;

/** Forbidden in HTTP/2 (RFC 9113, 8.2.2). */
const connectionFields: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
]);

export class HttpBridge {
  readonly #server: Server;
  #open = 0;
  readonly #openOn = new WeakMap<Socket, number>();

  constructor(server: Server) {
    this.#server = server;
  }

  /** `ended`: the request has no body. `socket` is the client's connection. */
  serve(stream: Http2Stream, headers: RequestHeaders, ended: boolean, socket: Socket): void {
    if (this.#open >= requestsMax || (this.#openOn.get(socket) ?? 0) >= requestsPerConnectionMax) {
      stream.reset(ErrorCode.REFUSED_STREAM);
      return;
    }
    const [near, far] = MemorySocket.pair(socket);
    const passed = startRequest(headers, ended, near);
    if (passed === null) {
      stream.end(encodeHeaders([[":status", "400"]]));
      return;
    }
    this.#count(socket, 1);
    let response: IncomingMessage | undefined;
    stream.listener = {
      mayHaveWritten: true,
      data(chunk, start, end, last) {
        const bytes = chunk.subarray(start, end);
        if (last) passed.end(bytes);
        else if (!passed.write(bytes)) stream.pause();
      },
      drained: () => response?.resume(),
      aborted: () => passed.destroy(),
    };
    passed.on("drain", () => stream.resume());
    passed.on("response", (answer) => {
      response = answer;
      relayResponse(answer, stream);
    });
    passed.on("error", () => {}); // `close` follows
    passed.on("close", () => {
      this.#count(socket, -1);
      near.destroy();
      if (!response?.complete) stream.reset(ErrorCode.INTERNAL_ERROR);
    });
    this.#server.emit("connection", far);
    if (ended) passed.end();
    else passed.flushHeaders();
  }

  #count(socket: Socket, change: number): void {
    this.#open += change;
    this.#openOn.set(socket, (this.#openOn.get(socket) ?? 0) + change);
  }
}

/** Null if the method or the path cannot be written in HTTP/1.1. */
function startRequest(headers: RequestHeaders, ended: boolean, socket: Duplex): ClientRequest | null {
  const fields = headers.fields.filter(({ name }) => !name.startsWith(":") && name !== "host");
  const list = fields.flatMap(({ name, value }) => [name, value]);
  list.push("host", headers.get(":authority") ?? headers.get("host") ?? "");
  if (headers.contentLength === null)
    list.push(...(ended ? ["content-length", "0"] : ["transfer-encoding", "chunked"]));
  try {
    return request({
      method: headers.method,
      path: headers.path,
      headers: list,
      maxHeaderSize: responseHeadBytesMax,
      createConnection: () => socket,
    });
  } catch {
    return null;
  }
}

function relayResponse(response: IncomingMessage, stream: Http2Stream): void {
  const fields = Object.entries(response.headersDistinct)
    .filter(([name]) => !connectionFields.has(name))
    .flatMap(([name, values = []]) => values.map((value) => [name, value] as const));
  stream.respond(encodeHeaders([[":status", String(response.statusCode)], ...fields]));
  response.on("data", (chunk: Buffer) => {
    if (!stream.write(chunk)) response.pause();
  });
  response.on("error", () => {}); // the request's `close` resets the stream
  response.on("end", () => stream.end(emptyBytes));
}

/** One end of an in-memory connection, with back-pressure. Node's `duplexPair` does not pass on `destroy`. */
class MemorySocket extends Duplex {
  remoteAddress: string | undefined;
  /** The real connection, which has the client certificate (host/tls/client-certificate.ts). */
  carriedBy: Socket | undefined;
  #other: MemorySocket = this;
  /** Completes the other end's write, once this end's reader wants more. */
  #written: (() => void) | null = null;

  static pair(connection: Socket): [MemorySocket, MemorySocket] {
    const [near, far] = [new MemorySocket(), new MemorySocket()];
    near.#other = far;
    far.#other = near;
    far.remoteAddress = connection.remoteAddress;
    far.carriedBy = connection;
    return [near, far];
  }

  /** The HTTP server and the routes tune their sockets; the HTTP/2 connection has its own settings. */
  setKeepAlive(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setTimeout(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    const written = this.#written;
    this.#written = null;
    written?.();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    // Never in the writer's own call: neither HTTP parser may be entered while it runs.
    process.nextTick(() => {
      if (this.#other.destroyed || this.#other.push(chunk)) done();
      else this.#other.#written = done;
    });
  }

  override _final(done: () => void): void {
    this.#other.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this._read();
    process.nextTick(() => this.#other.push(null));
    done(error);
  }
}
