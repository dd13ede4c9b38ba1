/**
 * The gateway over WebSocket (etcd.md 12.3): an upgrade on a path of the gateway is a POST whose body stays open. Each text
 * frame of the client is a JSON message, each answer is a text frame.
 */

import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type RawData, type WebSocket, WebSocketServer } from "ws";
import { claimOf, type HttpClaim } from "../../../host/connections/http-memory.ts";
import type { GrpcStatus } from "../../state/wire/status.ts";
import type { InputTurns } from "../transport/input-turns.ts";
import type { Access } from "./access.ts";
import type { Carrier, CarrierListener, FailureForm } from "./carrier.ts";
import type { Gateway } from "./gateway.ts";
import { Outbox } from "./outbox.ts";
import { type InputSink, PacedInput } from "./paced-input.ts";
import { type Route, routeOf } from "./routes.ts";
import { errorBody, streamErrorBody } from "./status.ts";

/** Bytes of answers that wait for a client; beyond, the store keeps them. */
const outboxBytesMax = 256 * 1024;
const frameHeaderBytes = 6;
/** The subprotocol by which a browser, which cannot set headers, gives its token: `Bearer, TOKEN`. */
const bearer = "Bearer";

/** Whether a request asks for a WebSocket, and not for another protocol that this server does not speak. */
export function isWebSocketUpgrade(request: IncomingMessage): boolean {
  return request.headers.upgrade?.toLowerCase() === "websocket";
}

export class WebSocketCalls {
  readonly #gateway: Gateway;
  readonly #access: Access;
  readonly #server: WebSocketServer;

  constructor(modules: { gateway: Gateway; access: Access }) {
    this.#gateway = modules.gateway;
    this.#access = modules.access;
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: modules.gateway.jsonBytesMax,
      // A chunk full of tiny messages would be served in one turn of the event loop.
      allowSynchronousEvents: false,
      handleProtocols: (protocols) => (protocols.has(bearer) ? bearer : false),
    });
  }

  /** Takes over the socket of an upgrade request; every refusal is an HTTP answer and a closed socket. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on("error", () => {}); // it closes
    const [path = ""] = (request.url ?? "").split("?", 1);
    const route = routeOf(path);
    if (!isWebSocketUpgrade(request)) refuse(socket, "400 Bad Request");
    else if (this.#access.misdirected(request) !== null) refuse(socket, "421 Misdirected Request");
    else if (!this.#access.mayConnect(request)) refuse(socket, "403 Forbidden");
    else if (route === undefined) refuse(socket, "404 Not Found");
    else this.#server.handleUpgrade(request, socket, head, (opened) => this.#open(route, request, opened));
  }

  #open(route: Route, request: IncomingMessage, socket: WebSocket): void {
    const [scheme, token] = (request.headers["sec-websocket-protocol"] ?? "").split(/\s*,\s*/);
    const headers =
      scheme === bearer && token
        ? { ...request.headers, authorization: `${bearer} ${token}` }
        : request.headers;
    const carrier = new WebSocketCarrier(socket, { turns: this.#gateway.input, memory: claimOf(request) });
    this.#gateway.open(route, headers, carrier, request.socket);
  }
}

function refuse(socket: Duplex, status: string): void {
  socket.end(`HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`);
}

class WebSocketCarrier implements Carrier, InputSink {
  readonly memory: HttpClaim;
  readonly input: PacedInput;
  readonly #socket: WebSocket;
  readonly #outbox: Outbox;
  #listener: CarrierListener | undefined;
  #over = false;
  #waiting = false;

  constructor(socket: WebSocket, modules: { turns: InputTurns; memory: HttpClaim }) {
    this.memory = modules.memory;
    this.#socket = socket;
    this.input = new PacedInput({ turns: modules.turns, source: socket, sink: this });
    this.#outbox = new Outbox({
      send: (text, last) => this.#send(text, last),
      drained: () => {
        if (!this.#over) this.#listener?.drained();
      },
      broken: () => socket.terminate(),
    });
    socket.on("error", () => {}); // it closes
    // The pong is queued already. A ping stays charged while the client does not read.
    socket.on(
      "ping",
      ({ length }) => socket.bufferedAmount > 0 || this.memory.consumed(length + frameHeaderBytes, 1),
    );
    socket.on("pong", ({ length }) => this.memory.consumed(length + frameHeaderBytes, 1));
  }

  start(listener: CarrierListener): void {
    this.#listener = listener;
    this.#socket.on("message", (data) => this.input.read(bytesOf(data)));
    this.#socket.on("close", () => {
      this.#outbox.discard();
      listener.aborted();
    });
  }

  take(frame: Buffer): void {
    if (this.#over) return;
    this.#listener?.input(frame);
    // A frame ends what is in it; a number or a word alone has no other end.
    if (!this.#over) this.#listener?.input(newline);
  }

  /** A WebSocket's input ends with the socket. */
  ended(): void {}

  get isClosed(): boolean {
    return this.#socket.readyState === this.#socket.CLOSED;
  }

  line(pieces: Iterator<string>): boolean {
    return this.#outbox.add(pieces);
  }

  answer(pieces: Iterator<string>): void {
    this.#over = true;
    this.#outbox.add(pieces);
    this.end();
  }

  fail(status: GrpcStatus, form: FailureForm): void {
    this.#over = true;
    this.#outbox.add([form === "stream" ? streamErrorBody(status) : errorBody(status)].values());
    this.end();
  }

  end(): void {
    this.#over = true;
    this.#outbox.close(() => {
      this.input.release(); // the closing handshake is read, too
      this.#socket.close(1000);
    });
  }

  last(): void {} // a WebSocket serves one call anyway

  /** A long answer is one message in several frames. */
  #send(text: string, last: boolean): boolean {
    this.#socket.send(text, { fin: last }, () => this.#sent());
    this.#waiting = this.#socket.bufferedAmount >= outboxBytesMax;
    this.memory.holdUnsent(this.#socket.bufferedAmount);
    return !this.#waiting;
  }

  #sent(): void {
    this.memory.holdUnsent(this.#socket.bufferedAmount);
    if (!this.#waiting || this.#socket.bufferedAmount > 0) return;
    this.#waiting = false;
    this.#outbox.resume();
  }
}

const newline = Buffer.from("\n");

function bytesOf(data: RawData): Buffer {
  if (Buffer.isBuffer(data)) return data;
  return Array.isArray(data) ? Buffer.concat(data) : Buffer.from(data);
}
