/**
 * gRPC on connections of our own http2/: calls by full path. What is refused before a handler sees it is in refusals.ts.
 */

import type { Server as HttpServer } from "node:http";
import type { Socket } from "node:net";
import { AssertionFailure } from "../../../base/assert.ts";
import { emptyBytes } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { ShortLivedMap } from "../../../base/short-lived-map.ts";
import { ownTurn, type TurnBudget } from "../../../base/turn-budget.ts";
import type { Http2Options } from "../../../host/http2/options.ts";
import type { RequestHeaders } from "../../../host/http2/request-headers.ts";
import type { Http2Stream } from "../../../host/http2/stream.ts";
import { Writer } from "../../state/wire/protobuf-writer.ts";
import { statusTable } from "../../state/wire/status.ts";
import { GrpcError } from "./errors.ts";
import { Flusher } from "./flusher.ts";
import { type CallContext, type Client, GrpcCall } from "./grpc-call.ts";
import { GrpcConnection, type GrpcConnectionOwner, type KeepaliveOptions } from "./grpc-connection.ts";
import { type GrpcMethods, type GrpcObserver, noObserver } from "./grpc-method.ts";
import type { GrpcServer } from "./grpc-server.ts";
import { type GrpcServerOptions, grpcServerDefaults } from "./grpc-server-options.ts";
import { parseGrpcTimeout } from "./grpc-timeout.ts";
import { HttpBridge } from "./http-bridge.ts";
import { Inflater } from "./inflate.ts";
import { InputTurns } from "./input-turns.ts";
import { hasGrpcContentType, notGrpc, unknownMethod, unreadable } from "./refusals.ts";
import { statusOfFailure } from "./status-of-failure.ts";

/** max-request-bytes + 512 KiB of overhead (etcd.md section 1). */
export const grpcReceiveBytesMax = 1_572_864 + 512 * 1024;

/** A client that was sent away reconnects at once, and takes its next endpoint only if that fails. */
const sentAwayMs = 1000;

const http2Bounds = {
  // Large enough for most requests in one go, small enough that a stalled handler holds little.
  streamWindowBytes: 1024 * 1024,
  connectionWindowBytes: 4 * 1024 * 1024,
  outboxBytesMax: 256 * 1024,
  outboxTotalBytesMax: 128 * 1024 * 1024,
  headerListBytesMax: 64 * 1024,
};

export class DirectGrpcServer implements GrpcServer, GrpcConnectionOwner, CallContext {
  readonly receiveBytesMax: number;
  readonly #http2: Http2Options;
  readonly #keepalive: KeepaliveOptions;
  readonly #methods: GrpcMethods;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #observer: GrpcObserver;
  readonly #flusher: Flusher;
  readonly #input: InputTurns;
  readonly scratch: Buffer = Buffer.allocUnsafeSlow(8 * 1024);
  readonly writer: Writer = new Writer();
  readonly inflater = new Inflater();
  readonly #connections = new Set<GrpcConnection>();
  readonly #streaming = new ShortLivedMap<number, GrpcCall>();
  #streamCount = 0;
  /** By address, one timer for each connection that was sent away and whose client has not reconnected. */
  readonly #sentAway = new Map<string, Timer[]>();
  readonly #announceClosing: () => void;
  readonly #bridge: HttpBridge | undefined;
  /** Of connections that are closed. */
  #bytesRead = 0;
  #bytesWritten = 0;
  #closing: PromiseWithResolvers<void> | undefined;

  constructor(
    options: { methods: GrpcMethods; receiveBytesMax?: number } & Partial<GrpcServerOptions>,
    modules: {
      clock: Clock;
      /** What clients' work shares; reading has its own unless given. */
      turn?: TurnBudget;
      logger: Logger;
      observer?: GrpcObserver;
      /** Serves requests that are not gRPC; without it they get status 415. */
      http?: HttpServer;
      /** Called when the server begins to close, while streams can still be told. */
      closing?: (() => void) | undefined;
    },
  ) {
    const set = { ...grpcServerDefaults, ...options };
    const { keepaliveIntervalMs: intervalMs, keepaliveTimeoutMs: timeoutMs } = set;
    this.#http2 = {
      ...http2Bounds,
      spareBlocks: [],
      streamsMax: set.streamsMax,
      pingIntervalMsMin: set.keepaliveMinTimeMs,
    };
    this.#keepalive = { intervalMs, timeoutMs };
    this.#announceClosing = modules.closing ?? (() => {});
    this.receiveBytesMax = options.receiveBytesMax ?? grpcReceiveBytesMax;
    this.#bridge = modules.http && new HttpBridge(modules.http);
    this.#methods = options.methods;
    this.#clock = modules.clock;
    const now = () => modules.clock.now();
    const turn = modules.turn ?? ownTurn(now);
    this.#flusher = new Flusher({ now, turn });
    this.#input = new InputTurns({ now, turn });
    this.#logger = modules.logger;
    this.#observer = modules.observer ?? noObserver;
  }

  get connections(): number {
    return this.#connections.size;
  }

  /** Bytes over all connections since the start; counted by the sockets, so cheap for the calls. */
  traffic(): { readonly bytesRead: number; readonly bytesWritten: number } {
    let [bytesRead, bytesWritten] = [this.#bytesRead, this.#bytesWritten];
    for (const connection of this.#connections) {
      bytesRead += connection.bytesRead;
      bytesWritten += connection.bytesWritten;
    }
    return { bytesRead, bytesWritten };
  }

  accept(socket: Socket, user: string | null = null): void {
    if (this.#takeSentAway(socket.remoteAddress ?? "")) {
      socket.destroy();
      return;
    }
    const modules = {
      socket,
      owner: this,
      flusher: this.#flusher,
      input: this.#input,
      clock: this.#clock,
      logger: this.#logger,
    };
    const connection = new GrpcConnection({ http2: this.#http2, keepalive: this.#keepalive, user }, modules);
    this.#connections.add(connection);
    connection.start();
    if (this.#closing) connection.shutdown();
  }

  close(): Promise<void> {
    if (this.#closing) return this.#closing.promise;
    this.#closing = Promise.withResolvers<void>();
    this.#announceClosing();
    const { grpc, text } = statusTable["kv.stopped"];
    for (const call of this.#streaming.values()) call.end({ code: grpc, message: text ?? "" });
    for (const connection of this.#connections) connection.shutdown();
    if (this.#connections.size === 0) this.#closing.resolve();
    return this.#closing.promise;
  }

  force(): void {
    for (const connection of this.#connections) connection.destroy();
  }

  closed(connection: GrpcConnection): void {
    this.#connections.delete(connection);
    this.#bytesRead += connection.bytesRead;
    this.#bytesWritten += connection.bytesWritten;
    if (this.#connections.size === 0) this.#closing?.resolve();
  }

  sendAway(client: Client): void {
    const { address = "" } = client;
    if (!client.shutdown()) return;
    const timers = this.#sentAway.get(address) ?? [];
    timers.push(this.#clock.at(Instant(this.#clock.now() + sentAwayMs), () => this.#takeSentAway(address)));
    this.#sentAway.set(address, timers);
  }

  /** Only one connection is closed for each that was sent away, because other clients may share the address. */
  #takeSentAway(address: string): boolean {
    const timers = this.#sentAway.get(address);
    timers?.shift()?.cancel();
    if (timers?.length === 0) this.#sentAway.delete(address);
    return timers !== undefined;
  }

  done(call: GrpcCall): void {
    if (call.unary === null) this.#streaming.delete(call.number);
  }

  opened(connection: GrpcConnection, stream: Http2Stream, headers: RequestHeaders, ended: boolean): void {
    const timeoutMs = parseGrpcTimeout(headers.get("grpc-timeout"));
    const foreign = notGrpc(headers, timeoutMs);
    if (foreign) {
      // As in etcd, HTTP/2 without TLS is for gRPC only.
      if (this.#bridge && "encrypted" in connection.socket && !hasGrpcContentType(headers)) {
        this.#bridge.serve(stream, headers, ended, connection.socket);
        return;
      }
      stream.end(foreign);
      return;
    }
    const method = this.#methods.get(headers.path);
    const observer = method ? this.#observer : noObserver;
    const call = new GrpcCall(headers, stream, connection, this, observer);
    stream.listener = call;
    if (!method) {
      call.end(unknownMethod(headers.path, this.#methods));
      return;
    }
    const reason = unreadable(headers, timeoutMs ?? undefined);
    if (reason) {
      call.end(reason);
      return;
    }
    if (typeof timeoutMs === "number") call.expireAfter(timeoutMs, this.#clock);
    if (method.kind === "unary") call.unary = method;
    else {
      call.number = ++this.#streamCount;
      this.#streaming.set(call.number, call);
      try {
        method.handle(call);
      } catch (error) {
        this.fail(call, error);
      }
    }
    if (ended) call.data(emptyBytes, 0, 0, true);
  }

  fail(call: GrpcCall, error: unknown): void {
    if (error instanceof AssertionFailure) throw error;
    if (!(error instanceof GrpcError)) {
      this.#logger.error({ method: call.path, error: messageOf(error) }, "gRPC handler failed");
    }
    call.end(statusOfFailure(error));
  }
}
