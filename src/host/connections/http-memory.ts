/**
 * Charges everything that Node's HTTP server holds for a client to the memory budget, whatever the route: headers and bodies as they
 * arrive, and responses until they have left. Pipelined requests are handled one at a time, so that only one response is in memory.
 */
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Claim, droppedMessage, MemoryKind } from "../../base/memory-account.ts";
import { accountOf } from "./connection-memory.ts";
import { escapeTargets } from "./escape-targets.ts";

/** The objects of Node and fastify for one request. */
const requestBytes = 6 * 1024;
/** Input is held as received and as parsed. */
const copies = 2;
/** Each read is a buffer of its own, however few bytes it has. */
const chunkBytes = 256;
/** A connection is not read while more requests than this wait for their response. */
const pipelinedMax = 16;

/** The memory of one request, from its first byte until its response has left. */
export class HttpClaim extends Claim {
  private inputBytes = 0;
  private chunks = 0;

  received(bytes: number): void {
    this.inputBytes += copies * bytes;
    this.chunks++;
    this.hold(MemoryKind.requests, copies * bytes + chunkBytes);
  }

  /**
   * For a request whose body is a stream of messages: `bytes` of it are handled and no longer held. A message may have arrived in any
   * number of reads, so by default all of them are given back.
   */
  consumed(bytes: number, chunks: number = this.chunks): void {
    const freed = Math.min(copies * bytes, this.inputBytes);
    this.inputBytes -= freed;
    const freedChunks = Math.min(chunks, this.chunks);
    this.chunks -= freedChunks;
    this.hold(MemoryKind.requests, -freed - freedChunks * chunkBytes);
  }
}

/** A property of the request. In a WeakMap, every request would survive its young collections. */
const claimKey = Symbol("claim");
type MeteredRequest = IncomingMessage & { [claimKey]?: HttpClaim };

export function claimOf(request: MeteredRequest): HttpClaim {
  return request[claimKey] ?? new HttpClaim(accountOf(request.socket));
}

/** Call it once the server has its request handler. */
export function meterHttp(server: Server): void {
  const meters = new WeakMap<Socket, SocketMeter>();
  const handlers = server.listeners("request") as RequestListener[];
  server.removeAllListeners("request");
  server.on("connection", (socket: Socket) => {
    const meter = new SocketMeter(socket);
    meters.set(socket, meter);
    escapeTargets(socket, () => meter.isBetweenRequests);
  });
  server.on("request", (request, response) => {
    meters.get(request.socket)?.begin(request, response);
    const handle = (): void => {
      for (const handler of handlers) handler.call(server, request, response);
    };
    if (response.socket) handle();
    else response.once("socket", () => setImmediate(() => request.socket.destroyed || handle()));
  });
  // Node treats an upgrade as an ordinary request unless the server has a listener for it.
  if (server.listenerCount("upgrade") > 0)
    server.prependListener("upgrade", (request) => meters.get(request.socket)?.begin(request, null));
}

class SocketMeter {
  private readonly socket: Socket & { _paused?: boolean };
  /** Requests whose response has not left, oldest first. A WebSocket has no response. */
  private readonly open: { readonly claim: HttpClaim; readonly response: ServerResponse | null }[] = [];
  /** The request whose headers are arriving. */
  private next: HttpClaim | null = null;
  /** The request whose body may still be arriving. */
  private last: { readonly request: IncomingMessage | null; readonly claim: HttpClaim } | null = null;
  /** By the budget, or because of pipelined requests. */
  private isPaused = false;
  /** The server would read if it were not paused here. */
  private wantsInput = false;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.prependListener("data", (chunk: Buffer) => this.received(chunk.length));
    socket.on("close", () => {
      this.next?.release();
      for (const { claim } of this.open) claim.release();
    });
    if ("carriedBy" in socket) return;
    socket.on("data", () => this.pace()).on("resume", () => this.keepPaused());
    const { holder } = accountOf(socket);
    holder.resume = () => this.resume();
    holder.drop = () => this.drop();
  }

  /** True if the next chunk starts a request. */
  get isBetweenRequests(): boolean {
    return this.next === null && (this.last === null || this.last.request?.complete === true);
  }

  begin(request: MeteredRequest, response: ServerResponse | null): void {
    const claim = this.next ?? new HttpClaim(accountOf(this.socket));
    this.next = null;
    this.last = { request: response && request, claim };
    const open = { claim, response };
    this.open.push(open);
    request[claimKey] = claim;
    // Not `requests`: an HTTP/2 connection with three idle long polls would count as stalled.
    claim.hold(MemoryKind.streams, requestBytes + 32 * request.rawHeaders.length);
    response?.on("prefinish", () => claim.holdUnsent(response.writableLength));
    response?.on("close", () => {
      claim.release();
      const at = this.open.indexOf(open);
      if (at !== -1) this.open.splice(at, 1);
      if (this.open.length === pipelinedMax) this.resume();
      if (this.last?.claim === claim && request.complete) this.last = null;
    });
  }

  private received(bytes: number): void {
    const last = this.last;
    if (last !== null && last.request?.complete !== true) last.claim.received(bytes);
    else {
      this.next ??= new HttpClaim(accountOf(this.socket));
      this.next.received(bytes);
    }
  }

  private pace(): void {
    const socket = this.socket;
    if (this.isPaused || (this.open.length <= pipelinedMax && !accountOf(socket).mustPause())) return;
    this.isPaused = true;
    this.wantsInput = !socket.isPaused();
    socket.pause();
  }

  /** Node resumes the socket whenever a handler reads the body. */
  private keepPaused(): void {
    if (!this.isPaused) return;
    this.wantsInput = true;
    this.socket.pause();
  }

  private resume(): void {
    if (!this.isPaused || this.open.length > pipelinedMax) return;
    this.isPaused = false;
    // Node asserts that no data arrives while its own flood protection has paused the socket, and resumes the socket itself.
    if (this.wantsInput && !this.socket._paused) this.socket.resume();
  }

  /** 503 and not 429: the request may have been a write that is applied all the same. */
  private drop(): void {
    const response = this.open[0]?.response;
    const isInHeaders = response === undefined && this.next !== null;
    if (isInHeaders || response?.headersSent === false) {
      const status = isInHeaders ? "431 Request Header Fields Too Large" : "503 Service Unavailable";
      const head = `connection: close\r\ncontent-type: text/plain\r\ncontent-length: ${droppedMessage.length}`;
      this.socket.write(`HTTP/1.1 ${status}\r\n${head}\r\n\r\n${droppedMessage}`);
    }
    this.socket.destroy();
  }
}
