/**
 * The client port: one listener for gRPC and HTTP/1.1, told apart by each connection's first bytes (etcd.md section 1), with
 * and without TLS, over TCP and unix sockets. The bytes that were looked at go back to the socket, so that neither side can
 * tell it was looked at.
 */

import type { Server as HttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { assert } from "../../base/assert.ts";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import { listenOn } from "../../base/listen.ts";
import { type Account, MemoryKind } from "../../base/memory-account.ts";
import { MemoryBudget } from "../../base/memory-budget.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { openAccount, tlsConnectionBytes } from "../../host/connections/connection-memory.ts";
import { setConnectionUser } from "../../host/connections/connection-user.ts";
import { meterHttp } from "../../host/connections/http-memory.ts";
import { ListenError } from "./transport/errors.ts";
import type { GrpcServer } from "./transport/grpc-server.ts";

/** The start of HTTP/2's client preface (RFC 9113, 3.4); no HTTP/1 method begins so. */
const preface = Buffer.from("PRI * HTTP/2.0", "latin1");
/** A connection that has not said what it is by then is closed. */
const firstBytesTimeoutMs = 10_000;
const backlog = 1024;
/** Silence after which the kernel asks whether the other host is there at all. */
const tcpKeepaliveMs = 30_000;

/** The first byte of a TLS connection: a handshake record (RFC 8446, 5.1). Neither protocol begins so. */
const tlsHandshake = 0x16;

export interface ListenAddress {
  readonly host: string;
  /** 0 lets the system choose; `addresses` tells the choice. */
  readonly port: number;
  /** Of a unix socket, in place of host and port. */
  readonly path?: string;
  /** Of a socket that listens already, in place of all. */
  readonly descriptor?: number;
  /** Absent: plain. `optional`: the first byte decides. */
  readonly tls?: "only" | "optional";
  /** The flag that named it, for errors. */
  readonly flag?: string;
  /** For a unix socket that only its owner may open: the user that its clients act as. */
  readonly user?: string;
}

/** What speaks TLS (host/tls/tls-port.ts): gives what takes raw connections, and hands on those that are let in. */
export interface TlsFront {
  server(secured: (socket: Socket, user: string | null) => void): (raw: Socket) => void;
}

/** The calls over HTTP/1.1. */
interface HttpCalls {
  /** Ends the streams, which would otherwise outlast the server's end. */
  close(): void;
  /** Called before the remaining connections are destroyed. */
  force?(): void;
}

export class ClientListener {
  readonly #listen: readonly ListenAddress[];
  readonly #firstBytesTimeoutMs: number;
  readonly #connectionsMax: number;
  readonly #grpc: GrpcServer;
  readonly #http: HttpServer;
  readonly #streams: HttpCalls | undefined;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #secure: ((raw: Socket) => void) | null;
  readonly #budget: MemoryBudget;
  /** The accounts of connections in their TLS handshake, by `endpointsOf`. */
  readonly #handshakes = new Map<string, Account>();
  readonly #servers: Server[] = [];
  /** All connections, whoever has them. */
  #open = 0;
  /** Those that have not decided yet, that fastify has, and under TLS. gRPC keeps its own. */
  readonly #sockets = new Set<Socket>();
  /** Those of them that have not. */
  readonly #undecided = new Set<Socket>();
  /** Has been logged. */
  #full = false;

  constructor(
    options: {
      listen: readonly ListenAddress[];
      firstBytesTimeoutMs?: number;
      /** Over all addresses; further ones are closed at once, so that the store keeps the files it needs. */
      connectionsMax?: number;
    },
    modules: {
      grpc: GrpcServer;
      http: HttpServer;
      /** Needed for addresses with TLS. */
      tls?: TlsFront | null;
      streams?: HttpCalls | undefined;
      /** Without it, the memory of clients is not limited. */
      budget?: MemoryBudget | undefined;
      clock: Clock;
      logger: Logger;
    },
  ) {
    this.#listen = options.listen;
    this.#firstBytesTimeoutMs = options.firstBytesTimeoutMs ?? firstBytesTimeoutMs;
    this.#connectionsMax = options.connectionsMax ?? Number.POSITIVE_INFINITY;
    this.#grpc = modules.grpc;
    this.#http = modules.http;
    this.#budget = modules.budget ?? MemoryBudget.unlimited();
    meterHttp(modules.http);
    this.#secure = modules.tls?.server((socket, user) => this.#secured(socket, user)) ?? null;
    this.#streams = modules.streams;
    this.#clock = modules.clock;
    this.#logger = modules.logger;
  }

  /** Where it listens, in the order of the options; complete once `listen` has resolved. */
  get addresses(): ListenAddress[] {
    return this.#servers.map((server) => {
      const address = server.address() as AddressInfo | string;
      if (typeof address === "string") return { host: "", port: 0, path: address };
      return { host: address.address, port: address.port };
    });
  }

  /** Opens every address, or none: throws ListenError after closing those that were open. */
  async listen(): Promise<void> {
    try {
      for (const address of this.#listen) this.#servers.push(await this.#openServer(address));
    } catch (error) {
      for (const server of this.#servers) server.close();
      throw error;
    }
    // Node arms its header and request timeouts when a server starts to listen; ours never does, so it is told.
    this.#http.emit("listening");
  }

  /** Stops accepting, lets calls in progress finish for `graceMs`, then closes what is left. */
  async close(graceMs: number): Promise<void> {
    const stopped = this.#servers.map((server) => new Promise((resolve) => server.close(resolve)));
    const timer = this.#clock.at(Instant(this.#clock.now() + graceMs), () => {
      this.#streams?.force?.();
      this.#grpc.force();
      for (const socket of this.#sockets) socket.destroy();
    });
    for (const socket of this.#undecided) socket.destroy();
    this.#streams?.close();
    this.#http.close(() => {}); // forgets its timers; its callback would report that it never listened
    this.#http.closeIdleConnections();
    await this.#grpc.close();
    await Promise.all(stopped);
    timer.cancel();
  }

  async #openServer(address: ListenAddress): Promise<Server> {
    const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: tcpKeepaliveMs };
    const server = createServer(options, (socket) => this.#accept(socket, address));
    const umask = address.user === undefined ? null : process.umask(0o177);
    const listening = listenOn(server, address, backlog);
    if (umask !== null) process.umask(umask);
    await listening.catch((error) => {
      throw listenError(address, error);
    });
    return server.on("error", (error) => {
      this.#logger.warn({ error: messageOf(error) }, "failed to accept client connection");
    });
  }

  /** Whether there is room for one more. */
  #admits(): boolean {
    const full = this.#open >= this.#connectionsMax;
    if (full && !this.#full) this.#logger.warn({}, "too many client connections; rejecting new connections");
    this.#full = full;
    return !full;
  }

  #accept(socket: Socket, { tls, user }: ListenAddress): void {
    // Remote clients must not be able to lock out the local administrator.
    if (user === undefined && !this.#admits()) {
      socket.destroy();
      return;
    }
    this.#open++;
    socket.on("close", () => this.#open--);
    const account = openAccount(this.#budget, socket);
    if (tls === undefined) this.#decide(socket, user ?? null);
    else if (tls === "only") this.#beginTls(socket, account);
    else {
      this.#firstBytes(socket, (seen) => {
        if (seen[0] === tlsHandshake) return () => this.#beginTls(socket, account);
        return () => this.#decide(socket, null);
      });
    }
  }

  /** The raw connection goes on underneath; it is kept to be closed when the port closes. */
  #beginTls(raw: Socket, account: Account): void {
    assert(this.#secure !== null, "a TLS address requires a TLS configuration");
    this.#sockets.add(raw);
    raw.on("error", () => {});
    const endpoints = endpointsOf(raw);
    account.add(MemoryKind.connections, tlsConnectionBytes - account.total);
    this.#handshakes.set(endpoints, account);
    raw.on("close", () => {
      this.#sockets.delete(raw);
      if (this.#handshakes.get(endpoints) === account) this.#handshakes.delete(endpoints);
    });
    this.#secure(raw);
  }

  /** The decrypted socket takes over from the raw one in the budget. */
  #secured(socket: Socket, user: string | null): void {
    this.#handshakes.get(endpointsOf(socket))?.close();
    openAccount(this.#budget, socket, tlsConnectionBytes);
    this.#decide(socket, user);
  }

  /** `user` is who the client's certificate says it is. */
  #decide(socket: Socket, user: string | null): void {
    if (user !== null) setConnectionUser(socket, user);
    this.#firstBytes(socket, (seen) => {
      const protocol = protocolOf(seen);
      if (protocol === "undecided") return null;
      if (protocol === "grpc") return () => this.#grpc.accept(socket, user);
      return () => {
        this.#sockets.add(socket);
        socket.on("error", () => {}); // `close` follows
        socket.on("close", () => this.#sockets.delete(socket));
        this.#http.emit("connection", socket);
        socket.resume();
      };
    });
  }

  /** Reads until `judge` says who gets the connection, puts back what was read, and hands it over. */
  #firstBytes(socket: Socket, judge: (seen: Buffer) => (() => void) | null): void {
    this.#sockets.add(socket);
    this.#undecided.add(socket);
    const forget = (): void => {
      this.#sockets.delete(socket);
      this.#undecided.delete(socket);
      timer.cancel();
    };
    const timer = this.#clock.at(Instant(this.#clock.now() + this.#firstBytesTimeoutMs), () => {
      socket.destroy();
    });
    const ignore = (): void => {}; // `close` follows
    let seen: Buffer | null = null;
    const look = (chunk: Buffer): void => {
      seen = seen ? Buffer.concat([seen, chunk]) : chunk;
      const handOver = judge(seen);
      if (handOver === null) return;
      socket.removeListener("data", look).removeListener("close", forget).removeListener("error", ignore);
      forget();
      socket.pause();
      socket.unshift(seen);
      handOver();
    };
    socket.on("error", ignore).on("close", forget).on("data", look);
    // It is paused if it was looked at before, for TLS.
    if (socket.isPaused()) socket.resume();
  }
}

/** What a connection speaks, by its first bytes. Decides as soon as it can: a lone `P` may be either. */
export function protocolOf(bytes: Uint8Array): "grpc" | "http1" | "undecided" {
  const length = Math.min(bytes.length, preface.length);
  if (preface.compare(bytes, 0, length, 0, length) !== 0) return "http1";
  return bytes.length >= preface.length ? "grpc" : "undecided";
}

/** The same for a TLS socket and the raw one under it. */
function endpointsOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}

function listenError(address: ListenAddress, cause: Error): ListenError {
  const { host, port, path, flag = "listen-client-urls" } = address;
  const errno = errnoOf(cause);
  const place = path ?? `${host}:${port}`;
  if (errno === "EADDRINUSE") {
    const message = `${place} is already in use; choose another address with --${flag}, or stop the process that is listening on it`;
    return new ListenError(message, { code: "listen.address-in-use", host, port }, { cause });
  }
  const message = `cannot listen on ${place} (${errno ?? cause.message}): check --${flag}`;
  return new ListenError(message, { code: "listen.failed", host, port, errno }, { cause });
}
