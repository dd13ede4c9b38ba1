/** The peer port: the first bytes of a connection tell a member from an HTTP client. */
import { createServer, type Server, type Socket } from "node:net";
import { assert } from "../../base/assert.ts";
import { errnoOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import { listenOn } from "../../base/listen.ts";
import type { Clock } from "../../base/ports.ts";
import { PeerError } from "./errors.ts";
import { preface } from "./handshake.ts";
import { answerHttp, type HttpAnswers } from "./http-answer.ts";
import { helloMs } from "./inbound.ts";

/** Open connections on one address; further ones are closed by the listener. */
const connectionsMax = 1024;

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
  /** Of a unix socket, in place of host and port. */
  readonly path?: string;
  readonly tls?: "only" | "optional";
}

/** What speaks TLS (tls/tls-port.ts): gives what takes raw connections, and hands on those that are let in. */
export interface TlsFront {
  server(secured: (socket: Socket) => void): (raw: Socket) => void;
}

export interface ListenerModules {
  readonly clock: Clock;
  /** A member: the socket stands behind the preface, `first` was read already. */
  readonly peer: (socket: Socket, first: Buffer) => void;
  readonly http: HttpAnswers;
  /** Needed for addresses with TLS. */
  readonly tls?: TlsFront | null;
}

export class PeerListener {
  readonly #modules: ListenerModules;
  readonly #servers: Server[] = [];
  /** Sockets that nobody else owns yet. */
  readonly #strangers = new Set<Socket>();
  /** What is under TLS. */
  readonly #raw = new Set<Socket>();
  readonly #secure: ((raw: Socket) => void) | null;

  constructor(modules: ListenerModules) {
    this.#modules = modules;
    this.#secure = modules.tls?.server((socket) => this.#accept(socket)) ?? null;
  }

  /** Throws PeerError `peer.listen-failed`; what was opened before stays open until `close`. */
  async listen(address: ListenAddress): Promise<void> {
    const { tls } = address;
    const take = (socket: Socket): void =>
      tls === undefined ? this.#accept(socket) : this.#beginTls(socket);
    const server = createServer({ noDelay: true }, take);
    server.maxConnections = connectionsMax;
    this.#servers.push(server);
    await listenOn(server, address).catch((cause) => {
      throw listenFailed(address, cause);
    });
    // A failed accept, as with too many open files, must not end the process; the peer dials again.
    server.on("error", () => {});
  }

  /** Accepts no more, and closes what is not a member's connection. */
  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of [...this.#strangers, ...this.#raw]) socket.destroy();
  }

  #beginTls(raw: Socket): void {
    assert(this.#secure !== null, "a TLS address requires a TLS configuration");
    this.#raw.add(raw);
    raw.on("error", () => {}).on("close", () => this.#raw.delete(raw));
    this.#secure(raw);
  }

  #accept(socket: Socket): void {
    const { clock, peer, http } = this.#modules;
    let first: Buffer = Buffer.alloc(0);
    this.#strangers.add(socket);
    const deadline = clock.at(Instant(clock.now() + helloMs), () => socket.destroy());
    const forget = (): void => {
      deadline.cancel();
      this.#strangers.delete(socket);
    };
    const ignore = (): void => {};
    const look = (chunk: Buffer): void => {
      first = first.length === 0 ? chunk : Buffer.concat([first, chunk]);
      const length = Math.min(first.length, preface.length);
      if (!first.subarray(0, length).equals(preface.subarray(0, length))) {
        socket.off("data", look);
        answerHttp(socket, first, http);
      } else if (length === preface.length) {
        socket.off("data", look).off("error", ignore).off("close", forget);
        forget();
        peer(socket, first.subarray(preface.length));
      }
    };
    socket.on("data", look).on("error", ignore).on("close", forget);
  }
}

function listenFailed(address: ListenAddress, cause: unknown): PeerError {
  const { host, port, path } = address;
  return new PeerError(
    `cannot listen for peers on ${path ?? `${host}:${port}`} (${errnoOf(cause)}); free the address, or change --listen-peer-urls`,
    { code: "peer.listen-failed", host, port },
    { cause },
  );
}
