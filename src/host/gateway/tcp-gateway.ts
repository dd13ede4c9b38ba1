/**
 * Forwards TCP connections to one of several servers, as `etcd gateway` does: each new one to the next server in turn. A server that cannot be
 * connected to is left out for a while, unless there is no other. What goes over a connection is not looked at, so TLS passes through.
 */
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import { listenOn } from "../../base/listen.ts";
import type { Clock, Logger } from "../../base/ports.ts";

/** A server that does not answer by then is tried no longer. */
const connectTimeoutMs = 5_000;
const keepAlive = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 30_000 };

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export interface TcpGatewayOptions {
  readonly listen: HostPort;
  readonly endpoints: readonly HostPort[];
  /** How long a server that could not be connected to is left out. */
  readonly retryDelayMs: number;
  /** Further connections are closed at once. */
  readonly connectionsMax: number;
}

interface Remote extends HostPort {
  /** Not before, if there is another. */
  retryAt: number;
}

export class TcpGateway {
  readonly #options: TcpGatewayOptions;
  readonly #remotes: readonly Remote[];
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #turn = 0;

  constructor(options: TcpGatewayOptions, modules: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
    this.#remotes = options.endpoints.map((endpoint) => ({ ...endpoint, retryAt: Number.NEGATIVE_INFINITY }));
    this.#clock = modules.clock;
    this.#logger = modules.logger;
    // Either side may have said all it has to say and still listen.
    this.#server = createServer({ ...keepAlive, allowHalfOpen: true, pauseOnConnect: true }, (socket) => {
      void this.#forward(socket);
    });
    this.#server.maxConnections = options.connectionsMax;
  }

  /** Where it listens, with the port that was really taken. Rejects with Node's error. */
  async listen(): Promise<HostPort> {
    await listenOn(this.#server, this.#options.listen);
    this.#server.on("error", (error) => {
      this.#logger.warn({ error: messageOf(error) }, "gateway failed to accept connection");
    });
    const { address, port } = this.#server.address() as AddressInfo;
    return { host: address, port };
  }

  /** Breaks off what is open. */
  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  async #forward(client: Socket): Promise<void> {
    this.#hold(client);
    for (const remote of this.#inTurn()) {
      const server = await this.#dial(remote);
      if (server === null) continue;
      remote.retryAt = Number.NEGATIVE_INFINITY;
      this.#hold(server);
      if (client.destroyed) server.destroy();
      client.on("close", () => server.destroy());
      server.on("close", () => client.destroy());
      client.pipe(server).pipe(client);
      return;
    }
    this.#logger.warn({}, "no server is reachable; closing client connection");
    client.destroy();
  }

  #hold(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("error", () => {}); // `close` follows
    socket.on("close", () => this.#sockets.delete(socket));
  }

  /** The servers from the next one on; those that failed lately come last. */
  #inTurn(): Remote[] {
    const first = this.#turn++ % this.#remotes.length;
    const order = [...this.#remotes.slice(first), ...this.#remotes.slice(0, first)];
    const now = this.#clock.now();
    return [
      ...order.filter(({ retryAt }) => retryAt <= now),
      ...order.filter(({ retryAt }) => retryAt > now),
    ];
  }

  #dial(remote: Remote): Promise<Socket | null> {
    const { host, port } = remote;
    return new Promise((resolve) => {
      const socket = connect({ host, port, ...keepAlive, allowHalfOpen: true });
      const fail = (error: unknown): void => {
        timer.cancel();
        socket.destroy();
        const now = this.#clock.now();
        if (remote.retryAt <= now) {
          const fields = { server: `${host}:${port}`, error: errnoOf(error) ?? messageOf(error) };
          this.#logger.warn(
            fields,
            "failed to connect to server; marking it inactive until the retry delay expires",
          );
        }
        remote.retryAt = now + this.#options.retryDelayMs;
        resolve(null);
      };
      const timer = this.#clock.at(Instant(this.#clock.now() + connectTimeoutMs), () =>
        fail("connection timed out"),
      );
      socket.once("error", fail);
      socket.once("connect", () => {
        timer.cancel();
        socket.removeListener("error", fail);
        resolve(socket);
      });
    });
  }
}
