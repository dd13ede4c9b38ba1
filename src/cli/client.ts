/**
 * The CLI's way to the agent: plain HTTP with JSON bodies, as any client would. Uses node:http rather than fetch, whose
 * first use costs a short command more than everything else it does.
 */

import type { Agent, ClientRequest, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { pipeline } from "node:stream";
import type { ConnectionOptions } from "node:tls";
import { urlToHttpOptions } from "node:url";
import type { Api } from "../agent/routes.ts";
import { localUrl } from "../base/address-text.ts";
import { AgentError, errnoOf } from "../base/errors.ts";
import { SerialQueue } from "../base/serial-queue.ts";
import { userAgent } from "../base/version.ts";
import type { secureRequest } from "../host/http-request.ts";
import { failoverHeader } from "../host/routes/core/failover.ts";
import {
  type Input,
  type InputArguments,
  type ParamsOf,
  type RouteKey,
  requestOf,
} from "../host/routes/core/request.ts";
import { type Access, startAdvice } from "./cluster-kind.ts";
import type { CommandTls } from "./context/client-tls.ts";
import { CliError, usageError } from "./errors.ts";
import { type Answer, errorOf, notAnAgent } from "./response-errors.ts";
import { socketGet } from "./socket-get.ts";

/** How long an answer may take. The API answers at once or gives up itself well before. */
const answerMs = 10_000;
/** For these routes, the agent may first wait for an election, and then for the leader. */
const leaderRoutes =
  /\/v1\/(services|projects|operations|rollouts|machines\/:id\/drain|volumes|backup|routes|ingress|certificates|alerts|secrets)/;
const leaderAnswerMs = 30_000;
/** Transfers have no time limit, so TCP must detect a dead agent. */
const keepAliveMs = 15_000;
/** A host that is off may drop packets, and another server is then the faster way. */
const connectMs = 4000;
/** Concurrent reads over TLS, so that following many services needs few connections. */
const readsMax = 3;

/** A read has failed on a reused connection, which the server or the network may have dropped while it was idle. */
class StaleConnection extends Error {}
/** The server has not run the request, because its disk is stalled or full. */
class ServerBehind extends Error {}

/** `servers` is unchecked, and undefined if the response does not list them. */
type ServersListener = (reached: string, servers: string | undefined) => void;

interface CallOptions {
  /** Keeps the connection for further calls. */
  readonly agent?: Agent;
  /** For a route that waits for a registry or for other hosts. */
  readonly timeoutMs?: number;
}

type CallArguments<Key extends keyof Api> = InputArguments<Api[Key], CallOptions>;

/** An endpoint: a URL of HTTP, or the file of a unix socket that speaks it. */
interface Place {
  readonly url: URL;
  readonly socketPath?: string;
}

interface RequestOptions {
  /** JSON, or a tar archive. */
  readonly body?: string | AsyncIterable<Uint8Array> | undefined;
  readonly agent?: Agent | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Another endpoint is left to try. */
  readonly canFailOver?: boolean;
  readonly isPooled?: boolean;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Sent instead of the password; an empty one sends nothing. */
  readonly token?: string | undefined;
}

export interface Credentials {
  readonly name: string;
  readonly password: string;
}

/** Nobody was there to hear the request, so another agent may be asked. */
const unheard: ReadonlySet<string | undefined> = new Set([
  "ECONNREFUSED",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EAI_AGAIN",
  "ENOENT",
  "ERR_SOCKET_CONNECTION_TIMEOUT",
]);

export class ApiClient {
  /** Those that have not been tried, or the one that is there, come first. */
  #places: readonly Place[];
  readonly #credentials: Credentials | null;
  readonly #tls: CommandTls | undefined;
  readonly #onServers: ServersListener | undefined;
  #lastReport = "";
  readonly #access: Access;
  /** By protocol. Connections with TLS are always reused. */
  readonly #pools = new Map<string, Agent>();
  readonly #reads = Array.from({ length: readsMax }, () => new SerialQueue());
  /** For `forward`: the auth token for the JSON gateway. */
  #token: string | undefined;

  /**
   * `endpoints` are URLs of HTTP or unix sockets, with commas: the first agent that is there is asked. With https `tls` says what to
   * show. Throws `cli.usage` for anything else.
   */
  constructor(
    endpoints: string,
    credentials: Credentials | null = null,
    tls?: CommandTls,
    access: Access = "flags",
    onServers?: ServersListener,
  ) {
    this.#onServers = onServers;
    this.#places = endpointsOf(endpoints).map(placeOf);
    this.#credentials = credentials;
    this.#tls = tls;
    this.#access = access;
  }

  /** The agent that is asked. */
  get endpoint(): string {
    const { url, socketPath } = this.#places[0]!;
    return socketPath ?? url.origin;
  }

  /** Tries the endpoints with this IP address last. */
  avoid(address: string): void {
    const rank = ({ url }: Place): number => Number(url.hostname === address);
    this.#places = this.#places.toSorted((a, b) => rank(a) - rank(b));
  }

  /** Calls a declared route. Throws CliError, with the code `cli.refused` if the agent responds with an error. */
  async call<Key extends keyof Api>(key: Key, ...[input]: CallArguments<Key>): Promise<Api[Key]["response"]> {
    return this.#parsed(key, await this.#send(key, input));
  }

  /** Like `call`, but null if the object or the route does not exist. */
  async find<Key extends keyof Api>(
    key: Key,
    ...[input]: CallArguments<Key>
  ): Promise<Api[Key]["response"] | null> {
    const answer = await this.#send(key, input);
    return answer.status === 404 ? null : this.#parsed(key, answer);
  }

  /** Like `call`, but null after any error response. For optional information, which a real fleetd lacks. */
  async optional<Key extends keyof Api>(
    key: Key,
    ...[input]: CallArguments<Key>
  ): Promise<Api[Key]["response"] | null> {
    const answer = await this.#send(key, input);
    return answer.status === 200 ? this.#parsed(key, answer) : null;
  }

  /** Like `call`, for a document that is stored as text: sends `text` unchanged, and returns the response unchanged. */
  async document<Key extends keyof Api>(key: Key, params: ParamsOf<Key>, text?: string): Promise<string> {
    const answer = await this.#send(key, { params }, text);
    this.#parsed(key, answer);
    return answer.text;
  }

  /** Like `call`, for a response that the caller reads as a stream. The usual timeout applies only until the headers arrive. */
  async stream<Key extends keyof Api>(
    key: Key,
    input: Input<Api[Key]>,
    signal?: AbortSignal,
  ): Promise<IncomingMessage> {
    const { method, path, body } = requestOf(key, input);
    return this.#accepted(key, await this.#open(method, path, { body, signal }));
  }

  /** Like `stream`, without any time limit. */
  async download<Key extends keyof Api>(key: Key, input: Input<Api[Key]>): Promise<IncomingMessage> {
    const { method, path } = requestOf(key, input);
    return this.#accepted(
      key,
      await this.#firstReachable((canFailOver) => this.#ask(method, path, { canFailOver })),
    );
  }

  /** Sends a tar archive to the agent that was last reached, without any time limit. Throws CliError, including one from `body`. */
  async upload<Key extends keyof Api>(
    key: Key,
    input: { readonly params: ParamsOf<Key> },
    body: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    const { method, path } = requestOf(key, input);
    const response = await this.#ask(method, path, { body, signal }).catch((error: unknown) => {
      throw error instanceof CliError ? error : this.#unreachable(error);
    });
    (await this.#accepted(key, response)).resume();
  }

  /** Opens a WebSocket with `dial`, which resolves with an Answer if the agent rejects it. */
  async upgrade<Key extends keyof Api, Opened extends object>(
    key: Key,
    input: { readonly params: ParamsOf<Key> },
    dial: (
      destination: Place & { tls: ConnectionOptions | undefined; authorization?: string },
    ) => Promise<Opened | Answer>,
  ): Promise<Opened> {
    const result = await this.#firstReachable(async () => {
      const place = this.#places[0]!;
      const url = new URL(requestOf(key, input).path, place.url);
      const socket = await this.#dialer?.dial(url, "http/1.1");
      const tls = socket ? { ...this.#tls, createConnection: () => socket } : this.#tls;
      return dial({ ...place, url, tls, ...authorizationOf(this.#credentials) });
    });
    if ("status" in result) throw this.#error(key, result);
    return result;
  }

  /** For the OCI distribution protocol: any request to the agent that was last reached, without a time limit. */
  request(
    method: string,
    path: string,
    options: Pick<RequestOptions, "body" | "headers"> = {},
  ): Promise<IncomingMessage> {
    return this.#ask(method, path, options).catch((error: unknown) => {
      if (error instanceof StaleConnection) return this.request(method, path, options);
      throw error instanceof AgentError ? error : this.#unreachable(error);
    });
  }

  async #accepted(key: RouteKey, response: IncomingMessage): Promise<IncomingMessage> {
    if (response.statusCode === 200 || response.statusCode === 204) return response;
    const timer = setTimeout(() => response.destroy(), answerMs);
    const text = await readText(response).catch(() => "");
    clearTimeout(timer);
    throw this.#error(key, { status: response.statusCode ?? 0, text });
  }

  /** Throws `cli.unreachable` if there is no response. */
  #send(
    key: RouteKey,
    input: CallOptions & { readonly params?: object } = {},
    text?: string,
  ): Promise<Answer> {
    const { method, path, body } = requestOf(key, input);
    const timeoutMs = input.timeoutMs ?? (leaderRoutes.test(key) ? leaderAnswerMs : answerMs);
    const send = (): Promise<Answer> =>
      this.#firstReachable(async (canFailOver) => {
        const { socketPath } = this.#places[0]!;
        if (socketPath && method === "GET" && !(canFailOver || input.agent || this.#credentials))
          return socketGet(socketPath, path, timeoutMs);
        const signal = AbortSignal.timeout(timeoutMs);
        const response = await this.#ask(method, path, {
          body: text ?? body,
          agent: input.agent,
          signal,
          canFailOver,
        });
        return { status: response.statusCode ?? 0, text: await readText(response) };
      }, timeoutMs);
    if (method !== "GET" || !this.#tls) return send();
    return this.#reads.reduce((a, b) => (b.size < a.size ? b : a)).run(send);
  }

  #parsed<Key extends keyof Api>(key: Key, answer: Answer): Api[Key]["response"] {
    if (answer.status >= 300) throw this.#error(key, answer);
    return answer.status === 200 || key.startsWith("GET") ? this.#json(answer.text) : undefined;
  }

  #json<Body>(text: string): Body {
    try {
      return JSON.parse(text);
    } catch {
      throw notAnAgent(this.endpoint);
    }
  }

  #error(key: RouteKey, answer: Answer): CliError {
    return errorOf(answer, {
      key,
      endpoint: this.endpoint,
      user: this.#credentials?.name,
      access: this.#access,
    });
  }

  /** For `agent ui`: sends any request, over connections that stay open. Logs in first where the JSON gateway needs a token. */
  async forward(
    method: string,
    path: string,
    body: string | undefined,
    signal: AbortSignal,
  ): Promise<IncomingMessage> {
    const needsToken = this.#credentials !== null && path.startsWith("/v3/");
    const attempt = (): Promise<IncomingMessage> =>
      this.#open(method, path, {
        body,
        signal,
        isPooled: true,
        token: needsToken ? (this.#token ?? "") : undefined,
      });
    if (!needsToken) return attempt();
    // A stream reports an expired token only after its status line.
    if (this.#token !== undefined && path !== "/v3/watch") {
      const response = await attempt();
      if (response.statusCode !== 401) return response;
      response.resume();
    }
    const login = await this.#open("POST", "/v3/auth/authenticate", {
      body: JSON.stringify(this.#credentials),
      signal,
      token: "",
    });
    // Without a leader the login fails, but the previous token may still be valid.
    if (login.statusCode! >= 500 && this.#token === undefined) return login;
    this.#token = this.#json<{ token?: string }>(await readText(login)).token ?? this.#token;
    return attempt();
  }

  #open(method: string, path: string, options: RequestOptions): Promise<IncomingMessage> {
    return this.#firstReachable((canFailOver) => {
      const late = new AbortController();
      const timer = setTimeout(() => late.abort(new DOMException("", "TimeoutError")), answerMs);
      const signal = AbortSignal.any(options.signal ? [late.signal, options.signal] : [late.signal]);
      return this.#ask(method, path, { ...options, signal, canFailOver }).finally(() => clearTimeout(timer));
    });
  }

  async #firstReachable<Result>(
    attempt: (canFailOver: boolean) => Promise<Result>,
    timeoutMs = answerMs,
  ): Promise<Result> {
    let loginFailure: CliError | undefined;
    let mayRepeat = true;
    for (let left = this.#places.length; ; ) {
      const { endpoint } = this;
      const place = this.#places[0]!;
      let isConnected = false;
      try {
        if (this.#dialer) await this.#dialer.prepare(place.url, "http/1.1");
        isConnected = true;
        return await attempt(left > 1);
      } catch (error) {
        if (error instanceof StaleConnection && mayRepeat) {
          mayRepeat = false;
          continue;
        }
        const failure = this.#unreachable(
          error instanceof StaleConnection ? error.cause : error,
          endpoint,
          timeoutMs,
        );
        // The pool dials too, if another request has taken the prepared connection.
        if (!isConnected || (error instanceof CliError && error.code === "cli.unreachable"))
          loginFailure ??= failure;
        else if (!(error instanceof ServerBehind || wasNotSent(error))) throw failure;
        if (--left === 0) throw loginFailure ?? failure;
        this.#places = [...this.#places.filter((each) => each !== place), place];
      }
    }
  }

  get #dialer(): CommandTls["dialer"] {
    return this.#places[0]!.url.protocol === "https:" ? this.#tls?.dialer : undefined;
  }

  #unreachable(cause: unknown, endpoint = this.endpoint, timeoutMs = answerMs): CliError {
    if (
      !this.#dialer ||
      !["ECONNRESET", "EPIPE", "ERR_STREAM_WRITE_AFTER_END"].includes(errnoOf(cause) ?? "")
    )
      return unreachable(endpoint, cause, this.#access, timeoutMs);
    const message = `lost the connection to ${endpoint} through ssh; check whether the command took effect, and repeat it. If this persists, the credentials may be expired or revoked`;
    return new CliError(message, { code: "cli.unreachable", endpoint }, { cause });
  }

  #noteServers({ origin }: URL, { headers }: IncomingMessage): void {
    const servers = headers["argosy-servers"]?.toString();
    if (this.#lastReport !== origin + servers) this.#onServers?.(origin, servers);
    this.#lastReport = origin + servers;
  }

  /** Throws what node throws. */
  async #ask(
    method: string,
    path: string,
    { body, agent, signal, isPooled, canFailOver, token, headers: extra }: RequestOptions,
  ): Promise<IncomingMessage> {
    const { url, socketPath } = this.#places[0]!;
    const isSecure = url.protocol === "https:";
    let request: ClientRequest | undefined;
    let pool: Agent | undefined;
    try {
      const http = process.getBuiltinModule("node:http");
      const secure = isSecure ? await import("../host/http-request.ts") : null;
      const start: typeof secureRequest = secure?.secureRequest ?? http.request;
      if ((isPooled || secure) && !this.#pools.has(url.protocol))
        this.#pools.set(url.protocol, secure?.securePool({}) ?? new http.Agent({ keepAlive: true }));
      pool = this.#dialer?.pool(url) ?? (isPooled || secure ? this.#pools.get(url.protocol) : agent);
      return await new Promise<IncomingMessage>((resolve, reject) => {
        const headers = {
          "user-agent": userAgent,
          ...(body === undefined
            ? {}
            : { "content-type": typeof body === "string" ? "application/json" : "application/x-tar" }),
          ...extra,
          ...(canFailOver && typeof body !== "object" && { [failoverHeader]: "1" }),
          ...(token === undefined ? authorizationOf(this.#credentials) : token && { authorization: token }),
        };
        request = start({
          ...urlToHttpOptions(new URL(path, url)),
          // Without a name, Node checks whether the host is an IPv6 address. Compiling that pattern takes several milliseconds.
          ...(isSecure ? this.#tls : { servername: "" }),
          ...(socketPath === undefined ? {} : { socketPath }),
          method,
          headers,
          agent: pool ?? false,
          signal,
        });
        if (this.#places.length > 1) request.once("socket", limitConnecting);
        request.on("response", (response) => this.#noteServers(url, response));
        request.on("response", (response) =>
          canFailOver && response.headers[failoverHeader] ? reject(new ServerBehind()) : resolve(response),
        );
        request.on("error", reject).setSocketKeepAlive(true, keepAliveMs);
        if (typeof body === "object") pipeline(body, request, (error) => error && reject(error));
        else request.end(body);
      });
    } catch (error) {
      request?.destroy();
      const isCancelled = signal?.aborted && signal.reason.name !== "TimeoutError";
      if (!isSecure || !request?.reusedSocket || isCancelled || error instanceof ServerBehind) throw error;
      for (const socket of Object.values(pool!.freeSockets).flat()) socket!.destroy();
      throw method === "GET" || method === "HEAD" ? new StaleConnection("", { cause: error }) : error;
    }
  }
}

function readText(response: IncomingMessage): Promise<string> {
  return process.getBuiltinModule("node:stream/consumers").text(response);
}

/** An established connection can also report an unreachable host, after the request has arrived. */
function wasNotSent(error: unknown): boolean {
  return (
    unheard.has(errnoOf(error)) && !["read", "write"].includes((error as NodeJS.ErrnoException).syscall ?? "")
  );
}

function limitConnecting(socket: Socket): void {
  if (!socket.connecting) return;
  const giveUp = (): void => {
    if (socket.connecting)
      socket.destroy(
        Object.assign(new Error("connection timed out"), { code: "ERR_SOCKET_CONNECTION_TIMEOUT" }),
      );
  };
  setTimeout(giveUp, connectMs).unref();
}

function placeOf(endpoint: string): Place {
  const url = URL.parse(localUrl(endpoint));
  if (url?.hostname && (url.protocol === "http:" || url.protocol === "https:")) return { url };
  if (url?.protocol === "unix:" || url?.protocol === "file:") {
    const socketPath = decodeURIComponent(url.pathname);
    if (url.hostname === "" && socketPath.length > 1) return { url: new URL("http://localhost"), socketPath };
    throw usageError(
      `--endpoint: "${endpoint}" is not a socket URL; use the form ${url.protocol}///var/run/fleet.sock`,
    );
  }
  throw usageError(`--endpoint: "${endpoint}" is not a URL such as http://127.0.0.1:2379`);
}

/** The URLs in a value of `--endpoint`. Throws `cli.usage` if there is none. */
export function endpointsOf(text: string): string[] {
  const named = text.split(",").map((each) => each.trim());
  const endpoints = named.filter((each) => each !== "");
  if (endpoints.length > 0) return endpoints;
  throw usageError("--endpoint is empty; pass a URL such as http://127.0.0.1:2379");
}

/** The error to throw when nobody answers at `endpoint`. */
export function unreachable(
  endpoint: string,
  cause: unknown,
  access: Access = "flags",
  timeoutMs = answerMs,
): CliError {
  if (cause instanceof CliError) return cause;
  const errno = errnoOf(cause);
  const late = cause instanceof Error && (cause.name === "AbortError" || cause.name === "TimeoutError");
  const [reason, remedy] = problemsThere[errno ?? ""] ?? [reasons[errno ?? ""], undefined];
  const why = late
    ? `no response within ${timeoutMs / 1000} s`
    : (reason ?? certificateProblem(cause) ?? errno ?? "no HTTP response");
  const reset = endpoint.startsWith("https:")
    ? "the server may require a client certificate; pass --cert and --key, and check that they are not expired or revoked"
    : "if the server uses TLS, use https:// in --endpoint";
  const rejection =
    remedy ??
    (certificateProblem(cause)
      ? "check the client and server certificates"
      : errno === "ECONNRESET"
        ? reset
        : undefined);
  const isAboutCredentials = access === "credentials" && (rejection === untrusted[1] || rejection === reset);
  const advice = isAboutCredentials
    ? "the credentials may be expired, revoked or from another cluster; get new ones with agent credentials create NAME"
    : ((access === "socket" ? undefined : rejection) ?? startAdvice(endpoint, access));
  const hangs = late && access === "socket" && "the agent may hang; see journalctl -u argosy";
  const message = `cannot reach ${endpoint} (${why}); ${hangs || advice}`;
  return new CliError(message, { code: "cli.unreachable", endpoint }, { cause });
}

/** OpenSSL's text for a rejected certificate, of which the codes are too many to list. */
function certificateProblem(cause: unknown): string | undefined {
  const isTls =
    cause instanceof Error &&
    errnoOf(cause) !== "ECONNRESET" &&
    /certificate|constraint|subtree|critical ext/i.test(cause.message);
  return isTls ? cause.message : undefined;
}

function authorizationOf(credentials: Credentials | null): { authorization?: string } {
  if (credentials === null) return {};
  const { name, password } = credentials;
  return { authorization: `Basic ${Buffer.from(`${name}:${password}`, "utf8").toString("base64")}` };
}

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  ENOTFOUND: "unknown host name",
  EAI_AGAIN: "temporary failure in name resolution",
  ERR_SOCKET_CONNECTION_TIMEOUT: "connection timed out",
  ETIMEDOUT: "connection timed out",
  ENOENT: "no such socket",
  EACCES: "permission denied",
};

type Problem = readonly [why: string, remedy: string];

const untrusted: Problem = ["certificate signed by unknown authority", "pass its CA with --cacert"];

/** Somebody is there, so that starting an agent is no advice. */
const problemsThere: Readonly<Record<string, Problem>> = {
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: untrusted,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: untrusted,
  SELF_SIGNED_CERT_IN_CHAIN: untrusted,
  DEPTH_ZERO_SELF_SIGNED_CERT: ["certificate is self-signed", "to trust it, pass it with --cacert"],
  EPROTO: ["TLS handshake failed", "if the port does not use TLS, use http:// in --endpoint"],
  ERR_HTTP2_ERROR: ["not a gRPC server", "if this is a peer port, pass a client URL with --endpoint"],
  UNABLE_TO_GET_ISSUER_CERT: untrusted,
  CERT_NOT_YET_VALID: ["certificate is not valid yet", "check the clocks of both hosts"],
  INVALID_PURPOSE: [
    "certificate is not valid for server authentication",
    "reissue it with the usages digitalSignature and serverAuth",
  ],
  CERT_HAS_EXPIRED: ["certificate has expired", "renew the server's certificate"],
  ERR_TLS_CERT_ALTNAME_INVALID: [
    "certificate does not match the host name",
    "in --endpoint, use a name or address that the certificate lists",
  ],
};
