/**
 * Which server the remote client talks to: one connection at a time, tried in the order of the endpoints from the one after
 * the last that failed.
 */
import type { ConnectionOptions } from "node:tls";
import { errnoOf, messageOf } from "../../base/errors.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { KvError, NotProposedError } from "../state/errors.ts";
import { type Endpoint, parseEndpoint } from "./endpoint.ts";
import { GrpcConnection, type KeepAlive } from "./grpc-connection.ts";

const connectTimeoutMs = 2_000;
const handshakeReasonsMax = 4;

export interface ConnectionsOptions {
  /** `http://host:port` each, or what else endpoint.ts reads; tried in this order. At least one. */
  readonly endpoints: readonly string[];
  /**
   * Options of TLS, asked for at each connection, so that renewed files count. With it an endpoint without a scheme is one with TLS; an
   * `https` endpoint needs none.
   */
  readonly tls?: (() => ConnectionOptions) | undefined;
  /** How long one endpoint may take to answer. */
  readonly connectTimeoutMs?: number;
  /** Replaces the rest of `connectTimeoutMs` once the TCP connection is established. */
  readonly handshakeTimeoutMs?: number;
  readonly keepAlive?: KeepAlive;
}

export class Connections {
  #endpoints: readonly Endpoint[];
  readonly #options: ConnectionsOptions;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The reasons that were last logged for each endpoint. */
  readonly #handshakeProblems = new Map<Endpoint, readonly string[]>();
  #next = 0;
  #url = "";
  #current: GrpcConnection | null = null;
  #pending: Promise<GrpcConnection> | null = null;
  #closed = false;

  /** Throws RemoteKvError for an endpoint that cannot be used. */
  constructor(options: ConnectionsOptions, modules: { clock: Clock; logger: Logger }) {
    this.#endpoints = options.endpoints.map((each) => parseEndpoint(each, options.tls !== undefined));
    this.#options = options;
    this.#clock = modules.clock;
    this.#logger = modules.logger;
  }

  /** For later connections; the current one stays. */
  setEndpoints(endpoints: readonly string[]): void {
    this.#endpoints = endpoints.map((each) => parseEndpoint(each, this.#options.tls !== undefined));
    this.#handshakeProblems.clear();
    this.#next = 0;
  }

  get url(): string {
    return this.#url;
  }

  get count(): number {
    return this.#endpoints.length;
  }

  /** The live connection, or a new one. Rejects with `kv.unavailable` after every endpoint refused, `kv.stopped` once closed. */
  get(): Promise<GrpcConnection> {
    if (this.#current?.usable) return Promise.resolve(this.#current);
    this.#pending ??= this.#connect().finally(() => {
      this.#pending = null;
    });
    return this.#pending;
  }

  /** `connection` cannot serve now; the next `get` goes to the next endpoint. Pointless, and not done, with only one. */
  abandon(connection: GrpcConnection): void {
    if (this.#current !== connection || this.#endpoints.length === 1) return;
    this.#logger.debug({ endpoint: connection.endpoint }, "disconnecting from etcd endpoint");
    this.#current = null;
    this.#next++;
    connection.retire();
  }

  /** Gives up on the current endpoint, if there is another. */
  abandonCurrent(): void {
    if (this.#current) this.abandon(this.#current);
  }

  close(): void {
    this.#closed = true;
    this.#current?.destroy();
    this.#current = null;
  }

  async #connect(): Promise<GrpcConnection> {
    let last: unknown;
    for (let tries = 0; tries < this.#endpoints.length; tries++) {
      if (this.#closed) break;
      const endpoint = this.#endpoints[this.#next % this.#endpoints.length]!;
      this.#url = endpoint.origin.href;
      try {
        const connection = await this.#open(endpoint);
        if (this.#closed) {
          connection.destroy();
          break;
        }
        this.#logger.debug({ endpoint: endpoint.name }, "connected to etcd endpoint");
        this.#handshakeProblems.delete(endpoint);
        this.#current = connection;
        return connection;
      } catch (error) {
        last = error;
        this.#logHandshake(endpoint, error);
        this.#next++;
      }
    }
    if (this.#closed) throw new KvError("kv.stopped");
    throw new NotProposedError("kv.unavailable", `no endpoint could be reached: ${messageOf(last)}`, {
      cause: last,
    });
  }

  /** Logs a failed TLS handshake even if another endpoint works, once for each reason. An endpoint that is down is no such failure. */
  #logHandshake(endpoint: Endpoint, error: unknown): void {
    const cause = error instanceof Error ? error.cause : undefined;
    const isDown = cause === undefined || /^E(?!RR_|CONNRESET|PROTO)[A-Z_]+$/.test(errnoOf(cause) ?? "");
    if (endpoint.origin.protocol !== "https:" || isDown) return;
    const reason = messageOf(cause);
    // One cause can show as several reasons: a rejected certificate ends in a reset or in a clean close.
    const logged = this.#handshakeProblems.get(endpoint) ?? [];
    if (logged.includes(reason)) return;
    this.#handshakeProblems.set(endpoint, [reason, ...logged].slice(0, handshakeReasonsMax));
    this.#logger.warn({ endpoint: endpoint.name, reason }, "TLS handshake with the store failed");
  }

  #open(endpoint: Endpoint): Promise<GrpcConnection> {
    const { tls, keepAlive, handshakeTimeoutMs } = this.#options;
    const timeoutMs = this.#options.connectTimeoutMs ?? connectTimeoutMs;
    const secure = endpoint.origin.protocol === "https:";
    return GrpcConnection.open(
      endpoint,
      { timeoutMs, handshakeTimeoutMs, tls: secure ? tls?.() : undefined, keepAlive },
      this.#clock,
    );
  }
}

/** The same endpoints in the same cyclic order. Workers would otherwise all use the first server, and all reconnect when it fails. */
export function fromRandomStart(endpoints: readonly string[]): string[] {
  const start = Math.floor(Math.random() * endpoints.length);
  return [...endpoints.slice(start), ...endpoints.slice(0, start)];
}
