/**
 * One multiplexed HTTP/2 connection to one endpoint. A dead peer is found by pings while calls are open: every 6 s, closed
 * when one is not answered within 5 s. Pings go out no closer than that, since etcd answers those that arrive less than 5 s apart
 * with GOAWAY (etcd.md section 1), and none while nothing is open.
 */
import type { ClientHttp2Session } from "node:http2";
import { connect as connectSocket } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Timer } from "../../base/ports.ts";
import type { Endpoint } from "./endpoint.ts";
import { type CallEnd, type CallSink, GrpcCall, unseen } from "./grpc-call.ts";

/** How a silent peer is found out. */
export interface KeepAlive {
  /** Between two pings; at least as long as etcd allows. */
  readonly everyMs: number;
  readonly timeoutMs: number;
}

/** Opens TLS connections by another way than TCP, within its own time limit. */
interface Dialer {
  dial(url: URL, protocol: "h2"): Promise<Duplex>;
}

const defaultKeepAlive: KeepAlive = { everyMs: 6_000, timeoutMs: 5_000 };
/** A timer that is so late tells of a process that had no processor. */
const standstillMs = 100;
const streamWindowBytes = 1024 * 1024;
const sessionWindowBytes = 8 * 1024 * 1024;
const sessionMemoryMbMax = 128;

export class GrpcConnection {
  readonly endpoint: string;
  readonly #session: ClientHttp2Session;
  readonly #clock: Clock;
  readonly #keepAlive: KeepAlive;
  readonly #calls = new Set<GrpcCall>();
  /** Those of `calls` that never end by themselves. */
  readonly #streams = new Set<GrpcCall>();
  #retired = false;
  #pingTimer: Timer | undefined;
  #lastPing: number;

  /** Resolves once the server has sent its HTTP/2 settings, so that something else on the port is not mistaken for it. */
  static async open(
    endpoint: Endpoint,
    options: {
      readonly timeoutMs: number;
      readonly handshakeTimeoutMs?: number | undefined;
      readonly tls?: (ConnectionOptions & { readonly dialer?: Dialer }) | undefined;
      readonly keepAlive?: KeepAlive | undefined;
    },
    clock: Clock,
  ): Promise<GrpcConnection> {
    const { timeoutMs, handshakeTimeoutMs, keepAlive = defaultKeepAlive } = options;
    const dialed =
      options.tls?.dialer &&
      (await options.tls.dialer.dial(endpoint.origin, "h2").catch((cause: unknown) => {
        throw new Error(`${endpoint.name}: ${messageOf(cause)}`, { cause });
      }));
    // Loaded here because most servers never connect, and loading it takes 10 ms of a start.
    const session = process.getBuiltinModule("node:http2").connect(endpoint.origin, {
      ...options.tls,
      ...(endpoint.path === undefined ? {} : { createConnection: () => dialSocket(endpoint, options.tls) }),
      ...(dialed && { createConnection: () => dialed }),
      maxSessionMemory: sessionMemoryMbMax,
      settings: { enablePush: false, initialWindowSize: streamWindowBytes },
    });
    return new Promise((resolve, reject) => {
      const fail = (why: string, cause?: unknown): void => {
        timer.cancel();
        session.destroy();
        reject(new Error(`${endpoint.name}: ${why}`, { cause }));
      };
      const failAfter = (ms: number): Timer =>
        clock.at(Instant(clock.now() + ms), () => fail("connection timed out"));
      let timer = failAfter(timeoutMs);
      if (handshakeTimeoutMs)
        session.socket.once("connect", () => {
          timer.cancel();
          timer = failAfter(handshakeTimeoutMs);
        });
      const broken = (error: Error): void => fail(messageOf(error), refusal(endpoint, options.tls, error));
      session.once("error", broken);
      // Under TLS 1.3 a refused certificate comes after the handshake, and then the session does not tell.
      session.once("connect", (_session, socket) => socket.once("error", broken));
      session.once("close", () => fail("closed the connection", closedEarly(endpoint)));
      session.once("remoteSettings", () => {
        timer.cancel();
        session.removeAllListeners("error").removeAllListeners("close");
        session.setLocalWindowSize(sessionWindowBytes);
        resolve(new GrpcConnection(endpoint.name, session, { clock, keepAlive }));
      });
    });
  }

  private constructor(
    endpoint: string,
    session: ClientHttp2Session,
    { clock, keepAlive }: { clock: Clock; keepAlive: KeepAlive },
  ) {
    this.endpoint = endpoint;
    this.#session = session;
    this.#clock = clock;
    this.#keepAlive = keepAlive;
    this.#lastPing = clock.now();
    session.on("error", () => {}); // every open call hears of it through its own `close`
    session.on("close", () => this.#pingTimer?.cancel());
  }

  /** Whether new calls may go here. */
  get usable(): boolean {
    return !this.#retired && !this.#session.closed && !this.#session.destroyed;
  }

  /** A call without an end of its own (a watch): it is lost when the connection retires. */
  stream(path: string, metadata: Readonly<Record<string, string>>, sink: CallSink): GrpcCall | null {
    const call = this.call(path, metadata, sink);
    if (call) this.#streams.add(call);
    return call;
  }

  /** Starts a call; null, after `sink.ended`, when the connection has gone meanwhile. */
  call(path: string, metadata: Readonly<Record<string, string>>, sink: CallSink): GrpcCall | null {
    if (!this.usable) {
      sink.ended(unseen("the connection is closed"));
      return null;
    }
    const stream = this.#session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
      ...metadata,
    });
    const call = new GrpcCall(stream, sink);
    this.#calls.add(call);
    stream.on("close", () => {
      this.#calls.delete(call);
      this.#streams.delete(call);
    });
    this.#watchPeer();
    return call;
  }

  /** One request, one answer. The promise never rejects. */
  unary(
    path: string,
    message: Uint8Array,
    metadata: Readonly<Record<string, string>>,
    signal: AbortSignal,
    /** Told the length of the response as soon as it is known. False cancels the call. */
    accepts: (bytes: number) => boolean = () => true,
  ): Promise<CallEnd & { message: Uint8Array | null }> {
    return new Promise((resolve) => {
      let answer: Uint8Array | null = null;
      let call: GrpcCall | null = null;
      const cancel = (): void => {
        call?.cancel();
        finish({ status: { code: 1, message: "canceled" }, fate: "lost" });
      };
      // May be called from within `call`.
      const finish = (end: CallEnd): void => {
        signal.removeEventListener("abort", cancel);
        resolve({ ...end, message: answer });
      };
      call = this.call(path, metadata, {
        message: (bytes) => {
          answer = bytes;
        },
        arriving: (bytes) => {
          if (!accepts(bytes)) cancel();
        },
        ended: finish,
      });
      if (call === null) return;
      if (signal.aborted) cancel();
      else {
        signal.addEventListener("abort", cancel, { once: true });
        call.writeLast(message);
      }
    });
  }

  /** Takes no new calls and ends its streams; calls in progress finish, and the connection closes after the last. */
  retire(): void {
    this.#retired = true;
    for (const call of this.#streams) call.lose(`disconnecting from ${this.endpoint}`);
    if (!this.#session.destroyed) this.#session.close();
  }

  destroy(): void {
    this.#retired = true;
    this.#pingTimer?.cancel();
    this.#session.destroy();
  }

  /** Keeps the ping timer going while calls are open. */
  #watchPeer(): void {
    if (this.#pingTimer !== undefined) return;
    const at = Math.max(this.#clock.now(), this.#lastPing + this.#keepAlive.everyMs);
    this.#pingTimer = this.#clock.at(Instant(at), () => this.#ping());
  }

  #ping(): void {
    this.#pingTimer = undefined;
    if (this.#session.destroyed || this.#calls.size === 0) return;
    this.#lastPing = this.#clock.now();
    this.#awaitAnswer(1);
    this.#session.ping((error) => {
      if (error) return;
      this.#pingTimer?.cancel();
      this.#pingTimer = undefined;
      if (this.#calls.size > 0) this.#watchPeer();
    });
  }

  /** Gives the peer up, unless this process itself stood still: what came meanwhile is read only after this. That excuse counts `excuses` times. */
  #awaitAnswer(excuses: number): void {
    const due = Instant(this.#clock.now() + this.#keepAlive.timeoutMs);
    this.#pingTimer = this.#clock.at(due, () => {
      if (excuses > 0 && this.#clock.now() - due > standstillMs) return this.#awaitAnswer(excuses - 1);
      for (const call of this.#calls) call.lose(`${this.endpoint} is not responding to pings`);
      this.destroy();
    });
  }
}

/** What a server does that wants TLS, or a certificate: under TLS 1.3 it refuses only after the handshake, by closing. */
function closedEarly({ name, origin }: Endpoint): Error {
  const why =
    origin.protocol === "https:" ? "it may require a client certificate" : "it may require https://";
  return Object.assign(new Error(`${name} closed the connection immediately; ${why}`), {
    code: "ECONNRESET",
  });
}

/** What the server's alert means, if it is about our certificate or its absence; else the error itself. */
function refusal(endpoint: Endpoint, tls: ConnectionOptions | undefined, error: Error): Error {
  if (errnoOf(error) === "ERR_STREAM_WRITE_AFTER_END") return closedEarly(endpoint);
  const alert = /alert ([a-z ]*certificate[a-z ]*|unknown ca|access denied)/.exec(error.message)?.[1];
  if (alert === undefined) return error;
  if (tls?.cert === undefined) return closedEarly(endpoint);
  return new Error(`${endpoint.name} rejected the client certificate: ${alert.trim()}`);
}

/** A unix socket has no host to compare a certificate with, unless the caller names one. */
function dialSocket({ path, origin }: Endpoint, tls: ConnectionOptions = {}): Duplex {
  if (origin.protocol === "http:") return connectSocket(path!);
  return connectTls({ servername: "localhost", ...tls, path: path!, ALPNProtocols: ["h2"] });
}
