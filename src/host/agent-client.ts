/** The HTTP client for requests from one agent to another. Both the request and the response can be streams. */
import type { Agent, IncomingMessage } from "node:http";
import { pipeline, type Readable } from "node:stream";
import { AgentError, messageOf } from "../base/errors.ts";
import { startRequest } from "./http-request.ts";
import type { Dialing } from "./tls/dialing.ts";

export interface AgentRequest {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** With the query. */
  readonly path: string;
  readonly json?: unknown;
  /** A body that is sent as it is read, in place of `json`. The response can start before it ends. */
  readonly stream?: Readable;
  readonly authorization?: string | undefined;
  readonly tls: Dialing | undefined;
  /** Aborts the request and its response. */
  readonly signal: AbortSignal;
  /** Without a pool, the request has its own connection. */
  readonly pool?: Agent | undefined;
  /** Called when the request's own connection is established. Until then, nothing has been sent. */
  readonly onConnect?: () => void;
}

/** The connection failed or was aborted, or the response was too large. `cause` is the original error. */
export class TransportError extends AgentError<{ code: "http.transport" }> {
  override readonly name = "TransportError";
  constructor(cause: unknown) {
    super(messageOf(cause), { code: "http.transport" }, { cause });
  }
}

/** Resolves when the headers of a response have arrived, whatever its status. `origin` is a URL without a path. */
export function send(origin: string, request: AgentRequest): Promise<IncomingMessage> {
  const { method, path, json, stream, authorization, tls, signal, pool, onConnect } = request;
  const headers = {
    ...(json !== undefined && { "content-type": "application/json" }),
    ...(stream && { "content-type": "application/octet-stream", "transfer-encoding": "chunked" }),
    ...(authorization !== undefined && { authorization }),
  };
  return new Promise((resolve, reject) => {
    const outgoing = startRequest(
      origin,
      { method, path, headers, tls, signal, agent: pool ?? false },
      resolve,
    );
    const fail = (error: unknown): void => reject(new TransportError(error));
    outgoing.on("error", fail);
    if (onConnect)
      outgoing.on("socket", (socket) =>
        socket.once("encrypted" in socket ? "secureConnect" : "connect", onConnect),
      );
    if (stream === undefined) outgoing.end(JSON.stringify(json));
    else pipeline(stream, outgoing, (error) => error && fail(error)).flushHeaders();
  });
}

/** The whole body. Rejects with TransportError. */
export async function readText(response: IncomingMessage, bytesMax: number): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of response) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw new Error("response is too large");
      chunks.push(chunk);
    }
  } catch (error) {
    throw new TransportError(error);
  }
  return Buffer.concat(chunks).toString("utf8");
}

/** The token that an agent presents to other agents while etcd's authentication is enabled. */
export interface PassHolder {
  /** The Authorization header, or undefined until a token has been needed. */
  header(): string | undefined;
  /** Called after a 401. Resolves with true if there is a new token. */
  renew(): Promise<boolean>;
}

/** Sends requests with the agent token. An agent obtains its token only after a 401, and concurrent requests share one renewal. */
export class TokenClient {
  readonly #pass: PassHolder;
  #renewal: Promise<boolean> | null = null;

  constructor(pass: PassHolder) {
    this.#pass = pass;
  }

  /**
   * A streamed request cannot be repeated, so it resolves with the 401 once the token is renewed. `retrySignal` replaces the request's
   * signal for the second attempt, because a slow renewal may have used up a timeout.
   */
  async send(
    origin: string,
    request: AgentRequest,
    retrySignal = () => request.signal,
  ): Promise<IncomingMessage> {
    const rejected = this.#pass.header();
    const response = await send(origin, { ...request, authorization: rejected });
    if (response.statusCode !== 401) return response;
    this.#renewal ??= this.#pass.renew().finally(() => {
      this.#renewal = null;
    });
    const isRenewed = await this.#renewal;
    const authorization = this.#pass.header();
    const hasNewToken = isRenewed || (authorization !== undefined && authorization !== rejected);
    if (!hasNewToken || request.stream) return response;
    response.resume();
    return send(origin, { ...request, authorization, signal: retrySignal() });
  }
}
